"""What the suite in test/e2e/cluster stands on: a cluster, a power endpoint, and the product installed there."""
