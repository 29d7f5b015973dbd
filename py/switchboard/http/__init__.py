"""What MCP, REST, the board and incoming webhooks share: credentials, cookies and limits."""
