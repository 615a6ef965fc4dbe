"""The reclaim agent: a small process that runs on a machine and requests a reclaim when its owner needs it.

Start with `runner`. `process_watcher` detects matching processes, and `node_annotator` writes the request to the
Kubernetes node. See docs/design/reclaim.md.

The agent shares the machine with the owner's programs and must use little memory. Import only the standard library and
lightweight modules here, never pydantic, structlog or the runtime.
"""
