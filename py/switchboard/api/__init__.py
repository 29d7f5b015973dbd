"""The REST interface for operators, and its OpenAPI document."""
