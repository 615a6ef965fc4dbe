"""MinimalPodSpec: the restricted pod spec that users can supply for startup, shutdown and reclaim Jobs."""

from typing import Annotated, ClassVar, Final

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel
from homelab_api.schema import (
    Bounds,
    CelRule,
    DnsLabel,
    DnsSubdomain,
    LabelKey,
    Labels,
    LabelValue,
    ListType,
    NameOrEmpty,
    OneOf,
    Quantities,
    SchemaFrom,
)

MIN_JOB_TTL: Final = 600
"""Seconds for which a finished Job is kept at least, so that the operator can read its result after a restart."""


class EnvVar(KubeModel):
    """An environment variable with a literal value. Secrets can only be mounted as files."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')",
            "not a valid environment variable name: use letters, digits and underscores",
            "'\"' + self.name + '\" is not a valid environment variable name: use letters, digits and underscores'",
        ),
    )

    name: Annotated[str, Bounds(min_length=1, max_length=128)]
    """Name of the variable."""
    value: Annotated[str, Bounds(max_length=32768)] = ""
    """Literal value of the variable."""


class Volume(KubeModel):
    """A Secret or ConfigMap that is mounted read-only. Exactly one of the two names must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "has(self.secretName) != has(self.configMapName)",
            "exactly one of secretName and configMapName must be set",
            "'volume \"' + self.name + '\" must set exactly one of secretName and configMapName'",
        ),
    )

    name: DnsLabel
    """Name of the volume in the pod."""
    mount_path: Annotated[
        str,
        Bounds(min_length=2, max_length=512),
        CelRule(
            "self.startsWith('/') && !self.contains(':')",
            "not a valid mount path: use an absolute path without colons",
            "'\"' + self + '\" is not a valid mount path: use an absolute path without colons'",
        ),
    ]
    """Path of the read-only mount."""
    secret_name: DnsSubdomain | None = None
    """Secret to mount, in the slot's namespace."""
    config_map_name: DnsSubdomain | None = None
    """ConfigMap to mount, in the slot's namespace."""


class Toleration(KubeModel):
    """A toleration for the Job's pod, passed on unchanged."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "has(self.key) || (has(self.operator) && self.operator == 'Exists')",
            "operator must be Exists if key is empty: set a key, or use Exists to tolerate every taint",
            field_path=".operator",
        ),
        CelRule(
            "!has(self.operator) || self.operator != 'Exists' || !has(self.value) || self.value == ''",
            "value is not allowed with operator Exists: remove it, or use operator Equal",
            "'value \"' + self.value + '\" is not allowed with operator Exists: remove it, or use operator Equal'",
            field_path=".value",
        ),
        CelRule(
            "!has(self.tolerationSeconds) || (has(self.effect) && self.effect == 'NoExecute')",
            "tolerationSeconds requires effect NoExecute: set the effect, or remove tolerationSeconds",
            field_path=".tolerationSeconds",
        ),
    )

    key: LabelKey | None = None
    """Taint key. Omit it with operator Exists to tolerate all taints."""
    operator: Annotated[str | None, OneOf(("Exists", "Equal"))] = None
    """Exists, or Equal to also compare `value`."""
    value: LabelValue | None = None
    """Taint value."""
    effect: Annotated[str | None, OneOf(("NoSchedule", "PreferNoSchedule", "NoExecute"))] = None
    """Taint effect. Omit it to match all effects."""
    toleration_seconds: int | None = None
    """How long a NoExecute taint is tolerated."""


# CEL fragments for the rules below. `key` is a resource name, such as `cpu`, `hugepages-2Mi` or `example.com/gpu`.
# A "device" is what Kubernetes calls an extended resource. Read `!(A) || B` as "if A, then B".
# The arguments of a CelRule are the rule, a fixed message, and a CEL expression for a message that names the value.
_IS_DEVICE = "key.contains('/') && !key.contains('kubernetes.io/')"
_IS_HUGEPAGES = "key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')"
_VALID_NAME = (
    f"key in ['cpu', 'memory', 'ephemeral-storage'] || {_IS_HUGEPAGES} || "
    "(key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-'))"
)
# Quantities that are whole numbers, such as `2`, `2k`, `2Mi` or `2000m`.
_IS_INTEGER = "matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$')"
_DEVICE_COUNT_IS_WHOLE = f"!({_IS_DEVICE}) || self[key].{_IS_INTEGER}"
_PAGE_SIZE = "quantity(key.substring(10))"  # The part after "hugepages-".
_PAGE_COUNT_IS_WHOLE = (
    f"!{_IS_HUGEPAGES} || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && "
    f"quantity(self[key]).asInteger() % {_PAGE_SIZE}.asInteger() == 0)"
)


def _first_failing_key(predicate: str, values: str = "self") -> str:
    """Return a CEL expression for the first key of `values` that does not satisfy `predicate`."""
    return f"{values}.filter(key, !({predicate}))[0]"


_FRACTIONAL_DEVICE = _first_failing_key(_DEVICE_COUNT_IS_WHOLE)
_PARTIAL_PAGE = _first_failing_key(_PAGE_COUNT_IS_WHOLE)

ContainerQuantities = Annotated[
    Quantities,
    CelRule(
        f"self.all(key, {_VALID_NAME})",
        "not a container resource: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME",
        f"'\"' + {_first_failing_key(_VALID_NAME)} + '\" is not a container resource: use cpu, memory, "
        "ephemeral-storage, hugepages-2Mi, or DOMAIN/NAME for a device, such as example.com/gpu'",
    ),
    CelRule(
        f"self.all(key, {_DEVICE_COUNT_IS_WHOLE})",
        "device counts must be integers: use a value such as 1",
        f"{_FRACTIONAL_DEVICE} + ' \"' + self[{_FRACTIONAL_DEVICE}] + '\" is not an integer: use a device count such "
        'as "1"\'',
    ),
    CelRule(
        f"self.all(key, {_PAGE_COUNT_IS_WHOLE})",
        "invalid amount of huge pages: use a multiple of the page size",
        f"{_PARTIAL_PAGE} + ' \"' + self[{_PARTIAL_PAGE}] + '\" is not a valid amount of huge pages: use a multiple "
        "of the page size'",
    ),
]
"""Container requests or limits, restricted to the resource names and amounts that Kubernetes accepts."""

_HAS_REQUESTS_AND_LIMITS = "has(self.requests) && has(self.limits)"
_COMPARABLE = "isQuantity(self.requests[key]) && isQuantity(self.limits[key])"
_WITHIN_LIMIT = (
    f"!(key in self.limits) || !({_COMPARABLE}) || "
    "quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0"
)
# Devices and huge pages cannot be overcommitted, so their request must equal their limit.
_NO_OVERCOMMIT = f"({_IS_DEVICE}) || key.startsWith('hugepages-')"
_EQUALS_LIMIT = (
    f"!({_NO_OVERCOMMIT}) || (has(self.limits) && key in self.limits && (!({_COMPARABLE}) || "
    "quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))"
)
_KEY_ABOVE_LIMIT = _first_failing_key(_WITHIN_LIMIT, "self.requests")
_KEY_WITHOUT_EQUAL_LIMIT = _first_failing_key(_EQUALS_LIMIT, "self.requests")
_RESOURCE_NAMES = (
    "(has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])"
)


class ResourceRequirements(KubeModel):
    """Requests and limits of the Job's container, passed on unchanged."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            f"!({_HAS_REQUESTS_AND_LIMITS}) || self.requests.all(key, {_WITHIN_LIMIT})",
            "a request is above its limit: lower the request or raise the limit",
            f"{_KEY_ABOVE_LIMIT} + ' \"' + self.requests[{_KEY_ABOVE_LIMIT}] + "
            f"'\" is above its limit \"' + self.limits[{_KEY_ABOVE_LIMIT}] + '\": lower the "
            "request or raise the limit'",
            field_path=".requests",
        ),
        CelRule(
            f"!has(self.requests) || self.requests.all(key, {_EQUALS_LIMIT})",
            "devices and huge pages cannot be overcommitted: set the limit equal to the request",
            f"{_KEY_WITHOUT_EQUAL_LIMIT} + ' \"' + self.requests[{_KEY_WITHOUT_EQUAL_LIMIT}] + '\" cannot be "
            "overcommitted: set the limit equal to the request'",
            field_path=".requests",
        ),
        CelRule(
            f"({_RESOURCE_NAMES}).all(key, !key.startsWith('hugepages-')) || "
            f"({_RESOURCE_NAMES}).exists(key, key in ['cpu', 'memory'])",
            "huge pages require cpu or memory: request one of them too",
            f"({_RESOURCE_NAMES}).filter(key, key.startsWith('hugepages-'))[0] + ' requires cpu or memory: request "
            "one of them too'",
        ),
    )

    requests: ContainerQuantities = Field(default_factory=dict)
    """Resource requests. Devices and huge pages need an equal limit."""
    limits: ContainerQuantities = Field(default_factory=dict)
    """Resource limits."""


StringList = Annotated[
    list[Annotated[str, Bounds(max_length=32768)]],
    ListType("atomic"),
    Bounds(max_items=128),
]


# `one` is the volume being checked. The rule of `ContainerSpec.volumes` binds it.
_UNIQUE_MOUNT_PATH = "self.exists_one(other, other.mountPath == one.mountPath)"
# The total size is the number of characters in `command`, `args` and the values of `env`.
_MAX_TOTAL_SIZE = 262144
_TOTAL_SIZE = " + ".join(
    [
        *(f"(has(self.{field}) ? self.{field}.map(word, word.size()).sum() : 0)" for field in ("command", "args")),
        "(has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0)",
    ]
)


class ContainerSpec(KubeModel):
    """A container with its command, environment and mounts."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            f"{_TOTAL_SIZE} <= {_MAX_TOTAL_SIZE}",
            f"command, args and env are longer than {_MAX_TOTAL_SIZE} characters together: mount a ConfigMap instead",
        ),
    )

    image: Annotated[
        str,
        Bounds(min_length=1, max_length=512),
        CelRule(
            "!self.matches('[[:space:]]')",
            "not a valid image: remove the spaces",
            "'\"' + self + '\" is not a valid image: remove the spaces'",
        ),
    ]
    """Container image."""
    command: StringList = Field(default_factory=list)
    """Command that replaces the image's entrypoint."""
    args: StringList = Field(default_factory=list)
    """Arguments of the command."""
    env: Annotated[list[EnvVar], ListType("map", ("name",)), Bounds(max_items=64)] = Field(default_factory=list)
    """Environment variables. Use `volumes` for secrets."""
    volumes: Annotated[
        list[Volume],
        ListType("map", ("name",)),
        Bounds(max_items=16),
        CelRule(
            f"self.all(one, {_UNIQUE_MOUNT_PATH})",
            "two volumes have the same mountPath: change one of them",
        ),
    ] = Field(default_factory=list)
    """Secrets and ConfigMaps to mount."""


class MinimalPodSpec(ContainerSpec):
    """The pod of a lifecycle Job: a single container with a restricted set of options."""

    service_account: NameOrEmpty | None = None
    """ServiceAccount of the pod. It only gets a token if the operator's `--allowed-service-account` flag names it."""
    priority_class_name: NameOrEmpty | None = None
    """PriorityClass of the pod, except `system-node-critical`. Defaults to `homelab-autoscaler-job`."""
    ttl_seconds_after_finished: Annotated[int, Bounds(maximum=2**31 - 1)] = MIN_JOB_TTL
    """Seconds to keep the finished Job. It is kept for at least 600 seconds, so that its result is not lost."""
    timeout_seconds: Annotated[int, Bounds(minimum=1, maximum=86400)] = 300
    """Timeout of the Job. For a startup, any time above 300 extends the claim's deadline."""
    node_selector: Labels = Field(default_factory=dict)
    """Labels of the nodes that may run the pod."""
    tolerations: Annotated[
        list[Annotated[JsonObject, SchemaFrom(Toleration)]], ListType("atomic"), Bounds(max_items=32)
    ] = Field(default_factory=list)
    """Tolerations, in addition to the default ones for control plane nodes."""
    resources: Annotated[JsonObject | None, SchemaFrom(ResourceRequirements)] = None
    """Requests and limits. Defaults to a request of 10m CPU and a request and limit of 256Mi memory."""

    @property
    def job_ttl(self) -> int:
        """Seconds for which the finished Job is kept."""
        return max(self.ttl_seconds_after_finished, MIN_JOB_TTL)
