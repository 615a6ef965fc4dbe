"""The explanations of the `explain` command and the web UI. Start with `slot`, which explains a machine in a pool."""
