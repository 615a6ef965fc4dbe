"""Response rendering: content negotiation, lists, Tables, discovery and OpenAPI."""
