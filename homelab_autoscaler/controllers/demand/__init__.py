"""The controllers of wake on demand. `wake` claims machines for pending pods, and `idle` releases them."""
