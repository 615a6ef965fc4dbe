"""Reports the answers of power devices and meters. The decision table reads none of it."""
