"""Manifests of the kinds of Dynamic Resource Allocation."""

GPU_DRIVER = "gpu.example.com"


def _manifest(kind, name, spec):
    return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def selectors(*expressions):
    return [{"cel": {"expression": expression}} for expression in expressions]


def device_class(name="gpu", *expressions, **spec):
    return _manifest("DeviceClass", name, {"selectors": selectors(*expressions), **spec})


def resource_slice(name, driver=GPU_DRIVER, devices=1, **where):
    pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
    listed = [{"name": f"device-{number}"} for number in range(devices)]
    return _manifest("ResourceSlice", name, {"driver": driver, "pool": pool, "devices": listed, **where})


def request(*class_names, **fields):
    """Return a request for one class, or for the first available of several."""
    options = [{"deviceClassName": name, **fields} for name in class_names]
    if len(options) == 1:
        return {"exactly": options[0]}
    return {"firstAvailable": [{"name": f"option-{i}", **option} for i, option in enumerate(options)]}


def resource_claim(name, *requests):
    named = [{"name": f"request-{i}", **entry} for i, entry in enumerate(requests)]
    return _manifest("ResourceClaim", name, {"devices": {"requests": named}})


def claim_template(name, *requests):
    return _manifest("ResourceClaimTemplate", name, {"spec": resource_claim(name, *requests)["spec"]})


def uses(claim=None, template=None):
    """Return the fields of a pod spec that uses a claim or a template."""
    source = {"resourceClaimName": claim} if claim else {"resourceClaimTemplateName": template}
    return {"resourceClaims": [{"name": "device", **source}]}
