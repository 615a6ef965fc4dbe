"""Protobuf bodies: read as the JSON that they stand for, whatever their kind, or refused."""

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

# Bodies as client-go 0.36 sends them, and what the same objects are in its JSON.
RECORDED = json.loads(Path(__file__).with_name("protobuf_bodies.json").read_text())


def package_of(api_version):
    group, _, version = api_version.rpartition("/")
    return f"{group.partition('.')[0] or 'core'}.{version}"


def test_a_body_that_names_no_type_is_of_the_kind_that_the_path_takes():
    metadata = field(1, b"made") + field(11, field(1, b"a") + field(2, b"b"))
    assert read_protobuf(envelope(b"", b"", field(1, metadata)), "v1", "Namespace") == {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "made", "labels": {"a": "b"}},
    }


@pytest.mark.parametrize("case", RECORDED, ids=lambda case: case["object"]["kind"])
def test_a_body_of_a_go_client_becomes_what_go_writes_as_json(case):
    found = read_protobuf(base64.b64decode(case["protobuf"]), "v1", "Pod")
    package = "meta.v1" if found["kind"] == "DeleteOptions" else package_of(found["apiVersion"])
    assert decode(found, shape_of(f"{package}.{found['kind']}"), "", []) == case["object"]


KINDS = sorted({name.rpartition(".")[::2] for name in TYPE_TABLE})


@given(st.binary(max_size=60), st.sampled_from([("", ""), ("none.v1", "None"), *KINDS]))
def test_any_bytes_are_protobuf_or_refused_as_protobuf(data, kind):
    version = kind[0].removeprefix("core.").replace(".", "/").encode()
    for body in (data, b"k8s\x00" + data, envelope(version, kind[1].encode(), data)):
        with contextlib.suppress(ProtobufError):
            assert "kind" in read_protobuf(body, "v1", "Pod")
