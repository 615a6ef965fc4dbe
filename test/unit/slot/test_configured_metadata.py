"""Which entries of a stored slot reach its node."""

import pytest

from homelab_autoscaler.slot.configured_metadata import configured_metadata


@pytest.mark.parametrize(
    ("spec", "problem"),
    [
        ({"nodeLabels": {"a,b": ""}}, 'spec.nodeLabels: "a,b" is not a valid key'),
        ({"nodeLabels": {"rack": "top shelf"}}, 'spec.nodeLabels: "rack" has the invalid value "top shelf"'),
        ({"nodeLabels": {"topology.kubernetes.io/rack": "1"}}, "is reserved"),
        ({"nodeAnnotations": {"ArgoCD.argoproj.io/sync-wave": "1"}}, "is reserved"),
        ({"nodeAnnotations": {"etcd.k3s.cattle.io/node-name": "a"}}, "is reserved"),
        ({"nodeAnnotations": {"note": "ü" * 2**16}}, "spec.nodeAnnotations: the annotations exceed 128 KiB"),
    ],
)
def test_invalid_or_reserved_entry_is_skipped(make, spec, problem):
    result = configured_metadata(make.slot(spec=spec), make.group(nodeLabels={"tier": "lab"}))
    assert (result.labels, result.annotations) == ({"tier": "lab"}, {})
    assert [problem in message for message in result.skipped] == [True]


def test_role_taint_is_accepted_without_the_time_from_the_spec(make):
    taint = {"key": "node.kubernetes.io/role", "value": "agent", "effect": "NoSchedule"}
    slot = make.slot(spec={"nodeTaints": [taint | {"timeAdded": "2020-01-01T00:00:00Z"}]})
    assert [entry.to_json() for entry in configured_metadata(slot, None).taints] == [taint]


def test_labels_and_annotations_have_different_reserved_domains(make):
    labels, annotations = {"argocd.argoproj.io/team": "a"}, {"kubernetes.io/description": "top shelf"}
    result = configured_metadata(make.slot(spec={"nodeLabels": labels, "nodeAnnotations": annotations}), None)
    assert (result.labels, result.annotations, result.skipped) == (labels, annotations, [])
