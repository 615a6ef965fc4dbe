"""A simulated person who uses the machines of the pools in examples/. See docs/contributing/testing.md."""
