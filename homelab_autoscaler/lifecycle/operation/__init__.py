"""What startups and shutdowns share: their context, the uncached check, the watch of a Job, and the rollback."""
