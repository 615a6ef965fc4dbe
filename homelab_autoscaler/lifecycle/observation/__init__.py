"""What one reconcile knows about a slot. Start with `snapshot`. `boot` recognizes a new boot. Nothing here writes."""
