from datetime import timedelta

import pytest

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.provider.options import autoscaling_options, has_autoscaling_options

MINUTE = 60 * 10**9


def group(**spec):
    return Group.from_json({"metadata": {"name": "lab", "namespace": "pool"}, "spec": spec})


def old_defaults():
    """Return defaults as Cluster Autoscaler 1.33 and earlier sends them."""
    message = pb.NodeGroupAutoscalingOptions(scaleDownUtilizationThreshold=0.6, scaleDownGpuUtilizationThreshold=0.7)
    message.scaleDownUnneededTime.duration = 3 * MINUTE
    message.scaleDownUnreadyTime.duration = 4 * MINUTE
    message.MaxNodeProvisionTime.duration = 5 * MINUTE
    return message


def new_defaults():
    """Return defaults as Cluster Autoscaler 1.35 and later sends them."""
    message = pb.NodeGroupAutoscalingOptions(scaleDownUtilizationThreshold=0.6, scaleDownGpuUtilizationThreshold=0.7)
    message.scaleDownUnneededDuration.FromTimedelta(timedelta(minutes=3))
    message.scaleDownUnreadyDuration.FromTimedelta(timedelta(minutes=4))
    message.MaxNodeProvisionDuration.FromTimedelta(timedelta(minutes=5))
    return message


def durations(result):
    old = [result.scaleDownUnneededTime, result.scaleDownUnreadyTime, result.MaxNodeProvisionTime]
    new = [result.scaleDownUnneededDuration, result.scaleDownUnreadyDuration, result.MaxNodeProvisionDuration]
    assert [value.duration / 1e9 for value in old] == [value.ToTimedelta().total_seconds() for value in new]
    return [value.duration / MINUTE for value in old]


def test_group_without_options_uses_the_autoscaler_flags():
    assert not has_autoscaling_options(group(minSize=1, maxSize=3, nodeLabels={"a": "b"}).spec)


@pytest.mark.parametrize(
    "spec",
    [
        {"scaleDownUtilizationThreshold": "0.5"},
        {"scaleDownGpuUtilizationThreshold": "0.5"},
        {"scaleDownUnneededTime": "1m"},
        {"scaleDownUnreadyTime": "1m"},
        {"maxNodeProvisionTime": "20m"},
        {"zeroOrMaxNodeScaling": False},
        {"ignoreDaemonSetsUtilization": False},
    ],
)
def test_any_single_option_counts_as_an_override(spec):
    assert has_autoscaling_options(group(**spec).spec)


@pytest.mark.parametrize("defaults", [old_defaults, new_defaults])
def test_unset_options_use_the_request_defaults_in_either_format(defaults):
    result = autoscaling_options(group(scaleDownUnneededTime="10m"), defaults())
    assert durations(result) == [10, 4, 5]
    assert result.scaleDownUtilizationThreshold == 0.6
    assert result.scaleDownGpuUtilizationThreshold == 0.7


def test_current_field_takes_precedence_over_the_legacy_field():
    both = new_defaults()
    both.MaxNodeProvisionTime.duration = 99 * MINUTE
    assert durations(autoscaling_options(group(scaleDownUnneededTime="1m"), both))[2] == 5


def test_every_option_can_be_set():
    result = autoscaling_options(
        group(
            scaleDownUtilizationThreshold="0.25",
            scaleDownGpuUtilizationThreshold="0.75",
            scaleDownUnneededTime="1m",
            scaleDownUnreadyTime="2m",
            maxNodeProvisionTime="25m",
            zeroOrMaxNodeScaling=True,
            ignoreDaemonSetsUtilization=True,
        ),
        new_defaults(),
    )
    assert durations(result) == [1, 2, 25]
    assert (result.scaleDownUtilizationThreshold, result.scaleDownGpuUtilizationThreshold) == (0.25, 0.75)
    assert result.zeroOrMaxNodeScaling
    assert result.ignoreDaemonSetsUtilization


def test_group_can_disable_an_option_that_is_enabled_by_default():
    defaults = new_defaults()
    defaults.ignoreDaemonSetsUtilization = True
    assert not autoscaling_options(group(ignoreDaemonSetsUtilization=False), defaults).ignoreDaemonSetsUtilization
    assert autoscaling_options(group(scaleDownUnneededTime="1m"), defaults).ignoreDaemonSetsUtilization


def test_documented_defaults_are_used_when_the_request_has_none():
    result = autoscaling_options(group(scaleDownUnneededTime="1m"), None)
    assert durations(result) == [1, 20, 15]
    assert result.scaleDownUtilizationThreshold == 0.5


def test_default_of_zero_is_preserved():
    defaults = new_defaults()
    defaults.scaleDownUnreadyDuration.FromTimedelta(timedelta(0))
    assert durations(autoscaling_options(group(scaleDownUnneededTime="1m"), defaults))[1] == 0


def test_unknown_field_is_returned_unchanged():
    newer = new_defaults().SerializeToString() + b"\x5a\x02\x08\x07"  # Unknown field 11, a message.
    defaults = pb.NodeGroupAutoscalingOptions.FromString(newer)
    result = autoscaling_options(group(scaleDownUnneededTime="1m"), defaults)
    assert b"\x5a\x02\x08\x07" in result.SerializeToString()


@pytest.mark.parametrize("threshold", ["", "half", "NaN", "-1"])
def test_unusable_stored_values_fall_back_to_the_autoscaler_defaults(threshold):
    stored = group(scaleDownUtilizationThreshold=threshold, maxNodeProvisionTime="0s")
    result = autoscaling_options(stored, new_defaults())
    assert (result.scaleDownUtilizationThreshold, durations(result)) == (0.6, [3, 4, 5])
