"""The commands of `homelab-autoscaler`, one module per command or pair of commands.

Register a new command in `COMMANDS` in `cli/app.py`. Do not import anything here, because every command would load it.
"""
