"""Random scenarios that combine the operator's features on virtual time. Start with `run.run_seed`."""
