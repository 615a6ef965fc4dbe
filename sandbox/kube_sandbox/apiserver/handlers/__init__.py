"""Handlers for the API verbs and subresources.

Start reading at `context.py`, which defines the request and server state that all handlers use.
"""
