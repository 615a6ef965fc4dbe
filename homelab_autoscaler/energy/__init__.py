"""Energy accounting for machines. `metering` collects the inputs."""
