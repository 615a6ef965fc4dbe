"""Tests of pod template validation in Jobs, including the exact error messages."""

import orjson
import pytest

JOBS = "/apis/batch/v1/namespaces/default/jobs"
SPEC = "spec.template.spec"
JSON = {"content-type": "application/json"}
RESOURCES = f"{SPEC}.containers[0].resources"
TERM = f"{SPEC}.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0]"
LONG = "a" * 64


def container(**fields):
    return {"containers": [{"name": "c", "image": "i", **fields}]}


def resources(limits=None, requests=None):
    given = {"limits": limits, "requests": requests}
    return container(resources={kind: found for kind, found in given.items() if found is not None})


def node_affinity(**term):
    return {
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    }


def not_named(*values, key="metadata.name", operator="NotIn"):
    return node_affinity(matchFields=[{"key": key, "operator": operator, "values": list(values)}])


def labelled(operator, *values, key="a"):
    return node_affinity(matchExpressions=[{"key": key, "operator": operator, "values": list(values)}])


def tolerating(**toleration):
    return {"tolerations": [toleration]}


def mounting(volumes, *mounts):
    return {"volumes": volumes, **container(volumeMounts=list(mounts))}


def token(**source):
    return mounting([{"name": "v", "projected": {"sources": [{"serviceAccountToken": source}]}}])


def secret(name, secret_name="s"):
    return {"name": name, "secret": {"secretName": secret_name}}


def validation_errors(api, spec, template=None):
    """Dry-run a Job with this pod spec. Return its errors as "field: message", or [] if it is valid."""
    pod = {"restartPolicy": "Never", **container(), **spec}
    body = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"generateName": "rules-"},
        "spec": {"suspend": True, "template": {**(template or {}), "spec": pod}},
    }
    answer = api.request("POST", f"{JOBS}?dryRun=All", body=orjson.dumps(body), headers=JSON)
    status = orjson.loads(answer.body)
    if answer.status == 201:
        return []
    assert (answer.status, status["reason"]) == (422, "Invalid"), status
    return [f"{cause['field']}: {cause['message']}" for cause in status["details"]["causes"]]


# Minimum server version per case. Older servers validate differently or use other messages.
SINCE = {
    "duplicate env names": "1.32",
    "env name with an equals sign": "1.32",
    "a resource without a domain": "1.34",
    "storage": "1.34",
    "fractional pods resource": "1.34",
    "quota name as resource": "1.34",
    "fractional device": "1.34",
    "device count rounded up to 1m": "1.34",
    "device count overflow": "1.34",
    "label value too long": "1.36",
    "toleration with operator Gt": "1.36",
}


def cases(table):
    return [
        pytest.param(case, id=name, marks=pytest.mark.kubernetes_since(SINCE[name]) if name in SINCE else ())
        for name, case in table.items()
    ]


VALID = {
    "256 nodes": node_affinity(
        matchFields=[{"key": "metadata.name", "operator": "NotIn", "values": [f"n{i}"]} for i in range(256)]
    ),
    "a node with a long name": not_named(f"{'a' * 63}.{'b' * 63}"),
    "empty selector term": node_affinity(),
    "equal limit in another unit": resources({"example.com/gpu": "1000m"}, {"example.com/gpu": "1"}),
    "fractional kubernetes.io resource": resources(requests={"kubernetes.io/part": "500m"}),
    "huge pages with cpu": resources({"hugepages-2Mi": "4Mi", "cpu": "1"}),
    "quantities below 1m": resources({"cpu": "1n"}, {"cpu": "2n"}),
    "quantities above the int64 range": resources({"example.com/gpu": "16Ei"}, {"example.com/gpu": "17Ei"}),
    "any taint": tolerating(operator="Exists", effect="NoExecute", tolerationSeconds=-5),
    "explicit empty toleration value": tolerating(key="k", operator="Exists", value=""),
    "duplicate env names": container(env=[{"name": "A B"}, {"name": "A B"}, {"name": ".."}]),
    "two spellings of a path": mounting(
        [secret("v"), secret("w")], {"name": "v", "mountPath": "/a"}, {"name": "w", "mountPath": "/a/"}
    ),
    "a path with a colon": mounting([secret("v")], {"name": "v", "mountPath": "/a:b"}),
    "a Secret that cannot exist": mounting([secret("v", "Not A Name")]),
    "a token for an hour": token(path="token"),
    "blank image": container(image=" "),
}


@pytest.mark.parametrize("spec", cases(VALID))
def test_valid_pod_template_is_accepted(api, spec):
    assert validation_errors(api, spec) == []


DEVICE = f"{RESOURCES}.limits[example.com/gpu]"
INVALID = {
    "label value too long": (
        labelled("NotIn", LONG),
        [f'{TERM}.matchExpressions[0].values[0]: Invalid value: "{LONG}": must be no more than 63 bytes'],
    ),
    "an unknown operator": (
        labelled("Near", "x"),
        [f'{TERM}.matchExpressions[0].operator: Invalid value: "Near": not a valid selector operator'],
    ),
    "Gt with two values": (
        labelled("Gt", "1", "2"),
        [
            (
                f"{TERM}.matchExpressions[0].values: Required value: "
                "must be specified single value when `operator` is 'Lt' or 'Gt'"
            )
        ],
    ),
    "two nodes in one requirement": (
        not_named("a", "b"),
        [
            (
                f"{TERM}.matchFields[0].values: Required value: must be only one value "
                "when `operator` is 'In' or 'NotIn' "
                "for node field selector"
            )
        ],
    ),
    "unsupported field key": (
        not_named("a", key="metadata.uid"),
        [f'{TERM}.matchFields[0].key: Invalid value: "metadata.uid": not a valid field selector key'],
    ),
    "field selector with Exists": (
        not_named(operator="Exists"),
        [f'{TERM}.matchFields[0].operator: Invalid value: "Exists": not a valid selector operator'],
    ),
    "a resource without a domain": (
        resources({"gpu": "1"}),
        [
            f'{RESOURCES}.limits[gpu]: Invalid value: "gpu": must be a standard resource type or fully qualified',
            f'{RESOURCES}.limits[gpu]: Invalid value: "gpu": must be a standard resource for containers',
        ],
    ),
    "storage": (
        resources({"storage": "1"}),
        [f'{RESOURCES}.limits[storage]: Invalid value: "storage": must be a standard resource for containers'],
    ),
    "fractional pods resource": (
        resources({"pods": "500m"}),
        [
            f'{RESOURCES}.limits[pods]: Invalid value: "pods": must be a standard resource for containers',
            f'{RESOURCES}.limits[pods]: Invalid value: "500m": must be an integer',
        ],
    ),
    "quota name as resource": (
        resources({"requests.example.com/gpu": "1"}),
        [
            (
                f'{RESOURCES}.limits[requests.example.com/gpu]: Invalid value: "requests.example.com/gpu": '
                "doesn't follow extended resource name standard"
            )
        ],
    ),
    "negative limit": (
        resources({"cpu": "-1"}),
        [f'{RESOURCES}.limits[cpu]: Invalid value: "-1": must be greater than or equal to 0'],
    ),
    "request above limit": (
        resources({"cpu": "1"}, {"cpu": "1001m"}),
        [f'{RESOURCES}.requests: Invalid value: "1001m": must be less than or equal to cpu limit of 1'],
    ),
    "fractional device": (
        resources({"example.com/gpu": "500m"}),
        [f'{DEVICE}: Invalid value: "500m": must be an integer'],
    ),
    "device count rounded up to 1m": (
        resources({"example.com/gpu": "1u"}),
        [f'{DEVICE}: Invalid value: "1m": must be an integer'],
    ),
    "device count overflow": (
        resources({"example.com/gpu": "99999999999999999999"}),
        [f'{DEVICE}: Invalid value: "99999999999999999999": must be an integer'],
    ),
    "device request without limit": (
        resources(requests={"example.com/gpu": "1"}),
        [f"{RESOURCES}.limits: Required value: Limit must be set for non overcommitable resources"],
    ),
    "device request below limit": (
        resources({"example.com/gpu": "2"}, {"example.com/gpu": "1"}),
        [f'{RESOURCES}.requests: Invalid value: "1": must be equal to example.com/gpu limit of 2'],
    ),
    "huge pages without cpu or memory": (
        resources({"hugepages-2Mi": "4Mi"}),
        [f"{RESOURCES}: Forbidden: HugePages require cpu or memory"],
    ),
    "fractional huge page": (
        resources({"hugepages-2Mi": "3Mi", "cpu": "1"}),
        [
            (
                f'{RESOURCES}.limits[hugepages-2Mi]: Invalid value: "3Mi": '
                "3Mi is not positive integer multiple of hugepages-2Mi"
            )
        ],
    ),
    "toleration with operator Gt": (
        tolerating(key="k", operator="Gt", value="1"),
        [f'{SPEC}.tolerations[0].operator: Unsupported value: "Gt": supported values: "Equal", "Exists", "Lt", "Gt"'],
    ),
    "env name with an equals sign": (
        container(env=[{"name": "a=b"}]),
        [
            (
                f'{SPEC}.containers[0].env[0].name: Invalid value: "a=b": a valid environment variable name '
                "must consist "
                "only of printable ASCII characters other than '='"
            )
        ],
    ),
    "file mode out of range": (
        mounting([{"name": "v", "secret": {"secretName": "s", "defaultMode": 512}}]),
        [
            (
                f"{SPEC}.volumes[0].secret.defaultMode: Invalid value: 512: must be a number between "
                "0 and 0777 (octal), "
                "both inclusive"
            )
        ],
    ),
    "token expiry too short": (
        token(path="token", expirationSeconds=599),
        [
            (
                f"{SPEC}.volumes[0].projected.sources[0].serviceAccountToken.expirationSeconds: Invalid value: 599: "
                "may not specify a duration less than 10 minutes"
            )
        ],
    ),
    "empty token path": (
        token(path=""),
        [f"{SPEC}.volumes[0].projected.path: Required value"],
    ),
    "token path outside the volume": (
        token(path="../token"),
        [f"{SPEC}.volumes[0].projected.path: Invalid value: \"../token\": must not contain '..'"],
    ),
}


@pytest.mark.parametrize("case", cases(INVALID))
def test_invalid_pod_template_is_rejected(api, case):
    spec, expected = case
    assert validation_errors(api, spec) == expected


@pytest.mark.kubernetes_since("1.32")
def test_template_annotation_keys_and_size_are_validated(api):
    key = validation_errors(api, {}, {"metadata": {"annotations": {"no key": "x"}}})
    assert [line.split(": name part")[0] for line in key] == ['spec.template.annotations: Invalid value: "no key"']
    size = validation_errors(api, {}, {"metadata": {"annotations": {"a": "x" * 262144}}})
    assert size == ["spec.template.annotations: Too long: may not be more than 262144 bytes"]
