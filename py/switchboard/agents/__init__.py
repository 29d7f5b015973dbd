"""The MCP interface for agents."""
