"""Creates TimeBasedSpotSchedules and PrometheusSpotSchedules."""

PROVIDER = "shared"


def create_provider(client, namespace, kind, name=PROVIDER, **spec):
    """Create a schedule provider, and return the `spec.schedule` that refers to it."""
    client.create_json(kind, {"metadata": {"name": name, "namespace": namespace}, "spec": spec}, namespace)
    return {"apiVersion": kind.resource.api_version, "kind": kind.resource.kind, "name": name}
