"""Empties a Node before its power-off, and deletes it afterwards. Start with `drainer`."""
