"""Sends mutated objects to the session's API server and a new embedded one, and compares the responses.

With a real kube-apiserver, this checks that the embedded server matches it. Otherwise it checks that objects stored by
other tests do not affect the responses.
"""

import json
from http.client import RemoteDisconnected

import pytest
from hypothesis import given, reject, settings
from hypothesis import strategies as st
from runtime_helpers import eventually
from sandbox_helpers.fuzzing import VALID_OBJECTS, corrupted
from sandbox_helpers.raw_http import RawHttpClient

from kube_sandbox.testing.backends import embedded_control_plane

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
PATCHES = ["merge-patch", "strategic-merge-patch"]
# Use fixed examples so that the comparison is repeatable.
fixed_examples = settings(max_examples=10, deadline=None, derandomize=True, database=None)


@pytest.fixture(scope="module")
def embedded(api, widgets_defined):
    """Start an embedded server with the same CRD."""
    with embedded_control_plane() as plane:
        definition = api.get(f"{CRDS}/widgets.test.example.dev")
        type_meta = {"apiVersion": "apiextensions.k8s.io/v1", "kind": definition["kind"]}
        metadata = {"name": definition["metadata"]["name"]}
        plane.api().create(CRDS, {**type_meta, "metadata": metadata, "spec": definition["spec"]})
        yield RawHttpClient(plane.kubeconfig)


@pytest.fixture(scope="module")
def send_to_both(wire, embedded):
    def send(*request):
        actual = embedded.send(*request)
        try:
            expected = wire.send(*request)
        except RemoteDisconnected:
            reject()  # kube-apiserver closes the connection on some input, such as a list as a merge key.
        return summarize(expected), summarize(actual)

    return send


def summarize(response):
    """Return the parts of a response that clients act on: code, reason, details and causes."""
    status, body = response
    assert isinstance(body, dict), body
    if status < 300:
        return (status,)
    assert "unexpected error" not in body["message"], body
    details = body.get("details") or {}
    causes = sorted({(cause.get("reason", ""), cause.get("field", "")) for cause in details.get("causes") or []})
    named = [details.get(key) or "" for key in ("group", "kind", "name")]
    return status, body.get("reason", ""), *named, causes


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", VALID_OBJECTS)
def test_mutated_object_gets_same_response_from_both_servers(send_to_both, kind):
    path, good = VALID_OBJECTS[kind]

    @fixed_examples
    @given(corrupted(good), st.sampled_from(["", "Strict"]))
    def check(body, validation):
        expected, actual = send_to_both("POST", f"{path}?dryRun=All&fieldValidation={validation}", json.dumps(body))
        assert actual == expected, body

    check()


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["ConfigMap", "Node", "Widget"])
def test_mutated_patch_gets_same_response_from_both_servers(send_to_both, wire, embedded, kind):
    path, good = VALID_OBJECTS[kind]
    for server in (wire, embedded):
        server.send("POST", path, json.dumps(good))
        eventually(lambda server=server: server.send("GET", f"{path}/x")[0] == 200)
    # Custom resources do not support strategic merge patches.
    patch_types = ["merge-patch"] if kind == "Widget" else PATCHES
    body_without_type_meta = {key: value for key, value in good.items() if key not in {"apiVersion", "kind"}}

    @fixed_examples
    @given(corrupted(body_without_type_meta), st.sampled_from(patch_types))
    def check(body, patch_type):
        expected, actual = send_to_both(
            "PATCH", f"{path}/x?dryRun=All", json.dumps(body), f"application/{patch_type}+json"
        )
        assert actual == expected, body

    check()
