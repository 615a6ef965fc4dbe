"""Wake on demand: which machines to wake for pending pods, and which to release when they are idle."""
