"""Per-group autoscaling options for the NodeGroupGetOptions call.

The autoscaler uses every option in the response, and reads a missing one as zero. The response therefore starts from
the defaults in the request and sets every field. Each duration has two fields: the current `...Duration`, and the
legacy `...Time` for older autoscaler releases. See docs/design/provider.md.
"""

import math
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.externalgrpc import externalgrpc_pb2 as pb

if TYPE_CHECKING:
    from google.protobuf.duration_pb2 import Duration

    from homelab_api.v2alpha1 import Group, GroupSpec

_NANOSECONDS_PER_MICROSECOND: Final = 1000

# Cluster Autoscaler's flag defaults, used when the request contains none.
_DEFAULT_UNNEEDED_TIME: Final = timedelta(minutes=10)
_DEFAULT_UNREADY_TIME: Final = timedelta(minutes=20)
_DEFAULT_PROVISION_TIME: Final = timedelta(minutes=15)
_DEFAULT_UTILIZATION_THRESHOLD: Final = 0.5


def has_autoscaling_options(spec: GroupSpec) -> bool:
    """Return whether the group sets any option. If not, the autoscaler uses its own flags."""
    return any(
        value is not None
        for value in (
            spec.scale_down_utilization_threshold,
            spec.scale_down_gpu_utilization_threshold,
            spec.scale_down_unneeded_time,
            spec.scale_down_unready_time,
            spec.max_node_provision_time,
            spec.zero_or_max_node_scaling,
            spec.ignore_daemon_sets_utilization,
        )
    )


def autoscaling_options(
    group: Group, defaults: pb.NodeGroupAutoscalingOptions | None
) -> pb.NodeGroupAutoscalingOptions:
    """Return all options of the group, using the autoscaler's defaults for those that the group does not set.

    Args:
        group: The group.
        defaults: The defaults from the request. If None, the autoscaler's documented defaults are used.
    """
    spec = group.spec
    base = defaults
    if base is None:
        base = pb.NodeGroupAutoscalingOptions(
            scaleDownUtilizationThreshold=_DEFAULT_UTILIZATION_THRESHOLD,
            scaleDownGpuUtilizationThreshold=_DEFAULT_UTILIZATION_THRESHOLD,
        )
    unneeded = _duration_option(
        spec.scale_down_unneeded_time,
        base,
        "scaleDownUnneededDuration",
        "scaleDownUnneededTime",
        _DEFAULT_UNNEEDED_TIME,
    )
    unready = _duration_option(
        spec.scale_down_unready_time, base, "scaleDownUnreadyDuration", "scaleDownUnreadyTime", _DEFAULT_UNREADY_TIME
    )
    provision = _duration_option(
        spec.max_node_provision_time or None,  # A stored zero would make every scale-up time out.
        base,
        "MaxNodeProvisionDuration",
        "MaxNodeProvisionTime",
        _DEFAULT_PROVISION_TIME,
    )
    result = pb.NodeGroupAutoscalingOptions()
    result.CopyFrom(base)  # Preserves unknown fields that a newer autoscaler expects back.
    result.scaleDownUtilizationThreshold = parse_threshold(
        spec.scale_down_utilization_threshold, base.scaleDownUtilizationThreshold
    )
    result.scaleDownGpuUtilizationThreshold = parse_threshold(
        spec.scale_down_gpu_utilization_threshold, base.scaleDownGpuUtilizationThreshold
    )
    result.zeroOrMaxNodeScaling = _bool_option(spec.zero_or_max_node_scaling, base.zeroOrMaxNodeScaling)
    result.ignoreDaemonSetsUtilization = _bool_option(
        spec.ignore_daemon_sets_utilization, base.ignoreDaemonSetsUtilization
    )
    result.scaleDownUnneededTime.duration = _nanoseconds(unneeded)
    result.scaleDownUnreadyTime.duration = _nanoseconds(unready)
    result.MaxNodeProvisionTime.duration = _nanoseconds(provision)
    result.scaleDownUnneededDuration.FromTimedelta(unneeded)
    result.scaleDownUnreadyDuration.FromTimedelta(unready)
    result.MaxNodeProvisionDuration.FromTimedelta(provision)
    return result


def _duration_option(
    override: timedelta | None,
    defaults: pb.NodeGroupAutoscalingOptions,
    field_name: str,
    legacy_field_name: str,
    fallback: timedelta,
) -> timedelta:
    """Return the group's value (`override`), else the request's default from either field, else `fallback`."""
    if override is not None:
        return override
    if defaults.HasField(field_name):
        duration: Duration = getattr(defaults, field_name)
        return duration.ToTimedelta()
    if defaults.HasField(legacy_field_name):
        nanoseconds = getattr(defaults, legacy_field_name).duration
        return timedelta(microseconds=nanoseconds / _NANOSECONDS_PER_MICROSECOND)
    return fallback


def _nanoseconds(value: timedelta) -> int:
    return (value // timedelta(microseconds=1)) * _NANOSECONDS_PER_MICROSECOND


def parse_threshold(text: str | None, default: float) -> float:
    """Return a utilization threshold, or `default` if it is unset or invalid. A stored Group may have any text."""
    try:
        value = float(text or "")
    except ValueError:
        return default
    return value if 0 <= value < math.inf else default


def _bool_option(override: bool | None, default: bool) -> bool:  # noqa: FBT001 - both are values of one option
    return default if override is None else override
