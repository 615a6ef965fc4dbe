"""Read-only views of pools and machines, shared by the CLI, the web UI and its JSON API.

Start with `snapshot.py`, which reads the objects, and `models.py`, which defines the results. No controller acts on a
view. A value that could not be read is None, never False or 0.
"""
