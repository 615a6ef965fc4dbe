"""Configuration of the simulated autoscaler: the simulated release, its flags and the `--cloud-config` file.

Flags and differences between releases are modeled only if a provider can observe them.
"""

from dataclasses import dataclass, fields, replace
from enum import Enum
from pathlib import Path
from typing import Literal, Self

import grpc
import yaml


class Generation(Enum):
    """A range of Cluster Autoscaler releases that behave the same towards a provider.

    V1_33 covers 1.29 to 1.33. V1_34_1 covers 1.34.0 and 1.34.1. V1_34 covers 1.34.2 and later 1.34 releases.
    """

    V1_33 = "1.33"
    V1_34_1 = "1.34.1"
    V1_34 = "1.34"
    V1_35 = "1.35"
    V1_36 = "1.36"

    @property
    def uses_old_fields(self) -> bool:
        """Whether the release uses the Kubernetes-typed protobuf fields (durations in nanoseconds and `nodeInfo`)."""
        return self in {Generation.V1_33, Generation.V1_34_1, Generation.V1_34}

    @property
    def uses_new_fields(self) -> bool:
        """Whether the release uses the protobuf well-known types and `nodeBytes`, in preference to the old fields."""
        return self not in {Generation.V1_33, Generation.V1_34_1}

    @property
    def crashes_without_durations(self) -> bool:
        """Whether group options without a duration crash the release. Later releases read a missing duration as 0."""
        return self.uses_old_fields

    @property
    def has_startup_time_per_group(self) -> bool:
        """Whether the node startup time is a per-group option.

        The gRPC protocol has no such field, so the time is 0 for every group for which the provider returns options.
        """
        return self in {Generation.V1_35, Generation.V1_36}

    @property
    def queries_before_refresh(self) -> bool:
        """Whether the release requests the group and template of ready nodes before calling Refresh."""
        return self in {Generation.V1_35, Generation.V1_36}

    @property
    def cordons(self) -> bool:
        """Whether, by default, the release cordons a node with its deletion taint, and uncordons it with the removal.

        See https://github.com/kubernetes/autoscaler/pull/8183.
        """
        return self is not Generation.V1_33

    @property
    def reverts_timed_out_scale_ups(self) -> bool:
        """Whether the release reverts a timed-out scale-up by calling DecreaseTargetSize."""
        return self is Generation.V1_36

    @property
    def needs_request_for_upcoming(self) -> bool:
        """Whether upcoming nodes count only while their group has a tracked scale-up request and is not in backoff.

        Upcoming nodes are nodes that the autoscaler has requested and still expects to arrive.
        """
        return self is Generation.V1_36

    @property
    def knows_suspended_nodes(self) -> bool:
        """Whether a node with the Suspended condition counts as neither ready nor unready."""
        return self is Generation.V1_36

    @property
    def queries_template_after_delete(self) -> bool:
        """Whether the release requests the group's template after a successful deletion."""
        return self is Generation.V1_36

    @property
    def crashes_when_node_loses_group(self) -> bool:
        """Whether the release crashes if a node loses its group during scale-down."""
        return self is not Generation.V1_36


Expander = Literal["least-waste", "price"]


@dataclass(frozen=True, slots=True)
class AutoscalerDurations:
    """The autoscaler's durations in seconds. Where the real autoscaler has a flag, the name follows it."""

    scan_interval: float = 10.0
    scale_down_unneeded_time: float = 600.0
    scale_down_unready_time: float = 1200.0
    scale_down_delay_after_add: float = 600.0
    scale_down_delay_after_delete: float = 0.0
    scale_down_delay_after_failure: float = 180.0
    max_node_provision_time: float = 900.0
    max_node_startup_time: float = 900.0
    initial_backoff: float = 300.0
    max_backoff: float = 1800.0
    backoff_reset: float = 10800.0
    """After this long without a failure, a group's next backoff starts at `initial_backoff` again."""
    node_delete_delay_after_taint: float = 5.0
    max_pod_eviction_time: float = 120.0
    max_graceful_termination: float = 600.0
    new_pod_delay: float = 2.0
    """Younger pods do not trigger a scale-up."""
    template_stability: float = 60.0
    """How long a node must be ready before it becomes the template for its group."""
    node_info_cache_expire_time: float = 87600 * 3600.0
    """How long a group's last healthy node is preferred to the provider's template."""
    instance_refresh: float = 120.0
    """How long the list of the provider's instances is cached."""
    deletion_taint_expiry: float = 300.0
    """A node that still exists this long after its deletion can be scaled down again."""

    def scaled(self, factor: float) -> Self:
        """Return a copy with every duration divided by `factor`.

        Raises:
            ValueError: The factor is not positive.
        """
        if factor <= 0:
            raise ValueError(f"speed {factor} must be greater than 0. For example, 20 runs twenty times faster.")
        return replace(self, **{item.name: getattr(self, item.name) / factor for item in fields(self)})


@dataclass(frozen=True, slots=True)
class AutoscalerOptions:
    """The autoscaler's flags, with the real defaults.

    Attributes:
        generation: The release to simulate.
        times: All durations that `scaled` shortens.
        utilization_threshold: A node whose requested fraction is below this value may be removed.
        gpu_utilization_threshold: The same for nodes with a GPU.
        zero_or_max: The default for a group's zeroOrMaxNodeScaling.
        ignore_daemon_sets: The default for a group's ignoreDaemonSetsUtilization.
        ok_total_unready: The number of unready nodes that is always tolerated.
        max_total_unready_percentage: Autoscaling stops if a larger percentage of nodes is unready.
        enforce_min_size: Scale up groups that are below their minSize.
        max_empty_bulk_delete: The most node deletions that one iteration may start.
        max_soft_taints: The most deletion candidate taints that one iteration may add or remove.
        startup_taints: The keys of taints that mark a node as still starting.
        skip_system_pods: Never remove a node that runs kube-system pods.
        expander: The strategy for choosing the group to scale up.
        call_timeout: The timeout of each provider call, in real seconds. It is never scaled.
    """

    generation: Generation = Generation.V1_36
    times: AutoscalerDurations = AutoscalerDurations()
    utilization_threshold: float = 0.5
    gpu_utilization_threshold: float = 0.5
    zero_or_max: bool = False
    ignore_daemon_sets: bool = False
    ok_total_unready: int = 3
    max_total_unready_percentage: float = 45.0
    enforce_min_size: bool = False
    max_empty_bulk_delete: int = 10
    max_soft_taints: int = 10
    startup_taints: tuple[str, ...] = ()
    skip_system_pods: bool = True
    expander: Expander = "least-waste"
    call_timeout: float = 5.0

    def scaled(self, factor: float) -> Self:
        """Return a copy with every duration in `times` divided by `factor`."""
        return replace(self, times=self.times.scaled(factor))


@dataclass(frozen=True, slots=True)
class CloudConfig:
    """The contents of the `--cloud-config` file, which describes how to reach the provider.

    Attributes:
        address: The provider's `host:port`.
        cert: The path of the PEM client certificate. If it is empty, the connection is plaintext.
        key: The path of the PEM client key.
        cacert: The path of the PEM CA certificate.
        grpc_timeout: The timeout of each call, in seconds.
    """

    address: str
    cert: str = ""
    key: str = ""
    cacert: str = ""
    grpc_timeout: float = 5.0

    @classmethod
    def read(cls, path: str) -> CloudConfig:
        """Read the configuration from a YAML file.

        Raises:
            ValueError: The file is unreadable or invalid.
        """
        try:
            body = yaml.safe_load(Path(path).read_text())
        except (OSError, yaml.YAMLError) as error:
            raise ValueError(f"cannot read cloud-config {path}: {error}") from error
        if not isinstance(body, dict) or ":" not in str(body.get("address", "")):
            raise ValueError(f"cloud-config {path} needs an address of the form host:port")
        timeout = str(body.get("grpc_timeout", "5s")).removesuffix("s")
        try:
            seconds = float(timeout)
        except ValueError:
            raise ValueError(
                f'cloud-config {path}: grpc_timeout "{timeout}" must be in seconds, for example 10s'
            ) from None
        files = {name: str(body.get(name, "")) for name in ("cert", "key", "cacert")}
        return cls(str(body["address"]), grpc_timeout=seconds, **files)

    def channel(self) -> grpc.Channel:
        """Create the gRPC channel. It connects on the first call.

        Raises:
            ValueError: A certificate or key file is unreadable.
        """
        if not self.cert:
            return grpc.insecure_channel(self.address)
        try:
            pem = {name: Path(getattr(self, name)).read_bytes() for name in ("cacert", "key", "cert")}
        except OSError as error:
            raise ValueError(f"cloud-config: cannot read {error.filename}: {error.strerror}") from error
        return grpc.secure_channel(self.address, grpc.ssl_channel_credentials(pem["cacert"], pem["key"], pem["cert"]))
