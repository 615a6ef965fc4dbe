"""An example kopf operator that creates a Deployment for each Website and reports its available pods.

    kubectl apply -f crd.yaml
    kopf run websites.py --all-namespaces

See `test_websites.py` for how to test it.
"""

from __future__ import annotations

from typing import Any

import kopf
from kubernetes.client import ApiException, AppsV1Api, CustomObjectsApi

WEBSITE_LABEL = "example.dev/website"


@kopf.on.create("websites.example.dev", backoff=1)
@kopf.on.update("websites.example.dev", field="spec", backoff=1)
def publish(name: str, namespace: Any, spec: kopf.Spec, **_: Any) -> None:
    """Create or update the Website's Deployment. This must be idempotent, because kopf retries failed handlers."""
    labels = {WEBSITE_LABEL: name}
    deployment: Any = {
        "metadata": {"name": name, "labels": labels},
        "spec": {
            "replicas": spec["replicas"],
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": spec["image"]}]},
            },
        },
    }
    kopf.adopt(deployment)
    apps = AppsV1Api()
    try:
        apps.create_namespaced_deployment(namespace, deployment)
    except ApiException as error:
        if error.status != 409:
            raise
        apps.patch_namespaced_deployment(name, namespace, deployment)


@kopf.on.event("apps", "v1", "deployments", labels={WEBSITE_LABEL: kopf.PRESENT})
def report(type: str, name: str, namespace: Any, status: kopf.Status, **_: Any) -> None:  # noqa: A002 - set by kopf
    """Copy the Deployment's number of available pods to the Website's status."""
    if type != "DELETED":
        patch = {"status": {"available": status.get("availableReplicas") or 0}}
        CustomObjectsApi().patch_namespaced_custom_object_status(
            "example.dev", "v1", namespace, "websites", name, patch
        )
