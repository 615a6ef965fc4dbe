"""What one reconcile knows about a slot. Start with `snapshot`. Nothing here writes."""
