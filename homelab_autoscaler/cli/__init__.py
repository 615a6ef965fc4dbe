"""The `homelab-autoscaler` command line.

Start with `app.py`, which lists the commands. `commands/` implements them, `manager/` starts the operator, and
`output/` formats tables and times. Commands are imported on demand, so that each process loads only what it needs.
"""
