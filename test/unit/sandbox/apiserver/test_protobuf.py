"""Tests for decoding Kubernetes protobuf request bodies into their JSON form."""

import base64
import contextlib
import json
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from sandbox_helpers.protobuf import bytes_field as field
from sandbox_helpers.protobuf import envelope

from kube_sandbox.apiserver.builtin.types import TYPE_TABLE, shape_of
from kube_sandbox.apiserver.serializer.decode import decode
from kube_sandbox.apiserver.serializer.protobuf import ProtobufError, read_protobuf

# Request bodies recorded from client-go 0.36, each with its JSON encoding of the same object.
RECORDED = json.loads(Path(__file__).with_name("protobuf_bodies.json").read_text())


def package_of(api_version):
    group, _, version = api_version.rpartition("/")
    return f"{group.partition('.')[0] or 'core'}.{version}"


def test_body_without_type_uses_kind_from_request_path():
    metadata = field(1, b"made") + field(11, field(1, b"a") + field(2, b"b"))
    assert read_protobuf(envelope(b"", b"", field(1, metadata)), "v1", "Namespace") == {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "made", "labels": {"a": "b"}},
    }


@pytest.mark.parametrize("case", RECORDED, ids=lambda case: case["object"]["kind"])
def test_client_go_body_decodes_to_its_json_form(case):
    decoded = read_protobuf(base64.b64decode(case["protobuf"]), "v1", "Pod")
    package = "meta.v1" if decoded["kind"] == "DeleteOptions" else package_of(decoded["apiVersion"])
    assert decode(decoded, shape_of(f"{package}.{decoded['kind']}"), "", []) == case["object"]


KINDS = sorted({name.rpartition(".")[::2] for name in TYPE_TABLE})


@given(st.binary(max_size=60), st.sampled_from([("", ""), ("none.v1", "None"), *KINDS]))
def test_any_bytes_decode_or_raise_protobuf_error(data, kind):
    version = kind[0].removeprefix("core.").replace(".", "/").encode()
    for body in (data, b"k8s\x00" + data, envelope(version, kind[1].encode(), data)):
        with contextlib.suppress(ProtobufError):
            assert "kind" in read_protobuf(body, "v1", "Pod")
