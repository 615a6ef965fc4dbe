"""MinimalPodSpec: what a lifecycle Job runs."""

from __future__ import annotations

from typing import Annotated, ClassVar

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel
from homelab_api.schema import (
    Bounds,
    DnsLabel,
    DnsSubdomain,
    LabelKey,
    Labels,
    LabelValue,
    ListKind,
    OneOf,
    Quantities,
    Rule,
    ShapeOf,
)


class EnvVar(KubeModel):
    """A plain environment variable. Secrets are mounted as files, never passed as environment (S11)."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.name.matches('^[A-Za-z_][A-Za-z0-9_]*$')",
            "not a name of an environment variable: use letters, digits and underscores",
            "'\"' + self.name + '\" is not a name of an environment variable: use letters, digits and underscores'",
        ),
    )

    name: Annotated[str, Bounds(min_length=1, max_length=128)]
    """Name of the variable."""
    value: Annotated[str, Bounds(max_length=32768)] = ""
    """Its value, as it is."""


class Volume(KubeModel):
    """A Secret or ConfigMap mounted read-only; exactly one of the two names is set."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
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
        Rule(
            "self.startsWith('/') && !self.contains(':')",
            "not a path to mount at: begin with / and use no colon",
            "'\"' + self + '\" is not a path to mount at: begin with / and use no colon'",
        ),
    ]
    """Where its files appear, read-only."""
    secret_name: DnsSubdomain | None = None
    """The Secret to mount, in the slot's namespace."""
    config_map_name: DnsSubdomain | None = None
    """The ConfigMap to mount, in the slot's namespace."""


class Toleration(KubeModel):
    """A toleration of the Job's pod. It is passed on as it is."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.key) || (has(self.operator) && self.operator == 'Exists')",
            "without a key the operator must be Exists, which tolerates every taint: name a key, or use Exists",
            field_path=".operator",
        ),
        Rule(
            "!has(self.operator) || self.operator != 'Exists' || !has(self.value) || self.value == ''",
            "operator Exists takes no value: leave it out, or use operator Equal",
            "'value \"' + self.value + '\" cannot stand beside operator Exists: leave it out, or use operator Equal'",
            field_path=".value",
        ),
        Rule(
            "!has(self.tolerationSeconds) || (has(self.effect) && self.effect == 'NoExecute')",
            "tolerationSeconds needs effect NoExecute: set the effect, or leave tolerationSeconds out",
            field_path=".tolerationSeconds",
        ),
    )

    key: LabelKey | None = None
    """The taint's key; none with operator Exists tolerates everything."""
    operator: Annotated[str | None, OneOf(("Exists", "Equal"))] = None
    """Exists, or Equal to compare `value` as well."""
    value: LabelValue | None = None
    """The taint's value."""
    effect: Annotated[str | None, OneOf(("NoSchedule", "PreferNoSchedule", "NoExecute"))] = None
    """The taint's effect; none for all."""
    toleration_seconds: int | None = None
    """How long a NoExecute taint is tolerated."""


_DEVICE = "key.contains('/') && !key.contains('kubernetes.io/')"
_HUGE = "key.matches('^hugepages-[1-9][0-9]{0,5}[KMG]i$')"
_KNOWN = (
    f"key in ['cpu', 'memory', 'ephemeral-storage'] || {_HUGE} || "
    "(key.matches('^[^/]{1,244}/') && !key.startsWith('requests.') && !key.startsWith('hugepages-'))"
)
_PIECES = "matches('^[+]?([0-9]{1,15}|[0-9]{1,6}([kMG]|[KMG]i)|[0-9]{1,12}000m)$')"
_IN_PIECES = f"!({_DEVICE}) || self[key].{_PIECES}"
_PAGE = "quantity(key.substring(10))"
_IN_PAGES = (
    f"!{_HUGE} || !isQuantity(self[key]) || (quantity(self[key]).isInteger() && "
    f"quantity(self[key]).asInteger() % {_PAGE}.asInteger() == 0)"
)


def _first(holds: str, values: str = "self") -> str:
    """The first key for which that does not hold."""
    return f"{values}.filter(key, !({holds}))[0]"


ContainerQuantities = Annotated[
    Quantities,
    Rule(
        f"self.all(key, {_KNOWN})",
        "no resource of a container: use cpu, memory, ephemeral-storage, hugepages-2Mi or DOMAIN/NAME",
        f"'\"' + {_first(_KNOWN)} + '\" is no resource of a container: use cpu, memory, "
        "ephemeral-storage, hugepages-2Mi, or a device as DOMAIN/NAME, like example.com/gpu'",
    ),
    Rule(
        f"self.all(key, {_IN_PIECES})",
        "a device comes in whole pieces: write a whole number",
        f"{_first(_IN_PIECES)} + ' \"' + self[{_first(_IN_PIECES)}] + '\" is not a whole number: a device comes in "
        'whole pieces, write one like "1"\'',
    ),
    Rule(
        f"self.all(key, {_IN_PAGES})",
        "huge pages come whole: write a multiple of their size",
        f"{_first(_IN_PAGES)} + ' \"' + self[{_first(_IN_PAGES)}] + '\" is no multiple of the size of a page: huge "
        "pages come whole'",
    ),
]
"""Requests or limits of a container: of what a container can be given, as much as there can be of it."""

_BOTH = "has(self.requests) && has(self.limits)"
_COMPARABLE = "isQuantity(self.requests[key]) && isQuantity(self.limits[key])"
_WITHIN = (
    f"!(key in self.limits) || !({_COMPARABLE}) || "
    "quantity(self.requests[key]).compareTo(quantity(self.limits[key])) <= 0"
)
_UNSHARED = f"({_DEVICE}) || key.startsWith('hugepages-')"
_LIMITED = (
    f"!({_UNSHARED}) || (has(self.limits) && key in self.limits && (!({_COMPARABLE}) || "
    "quantity(self.requests[key]).compareTo(quantity(self.limits[key])) == 0))"
)
_NAMES = "(has(self.limits) ? self.limits.map(key, key) : []) + (has(self.requests) ? self.requests.map(key, key) : [])"


class ResourceRequirements(KubeModel):
    """Requests and limits of the Job's container. They are passed on as they are."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!({_BOTH}) || self.requests.all(key, {_WITHIN})",
            "a request is above its limit: lower the request or raise the limit",
            f"{_first(_WITHIN, 'self.requests')} + ' \"' + self.requests[{_first(_WITHIN, 'self.requests')}] + '\" is "
            f"above its limit \"' + self.limits[{_first(_WITHIN, 'self.requests')}] + '\": lower the request or raise "
            "the limit'",
            field_path=".requests",
        ),
        Rule(
            f"!has(self.requests) || self.requests.all(key, {_LIMITED})",
            "devices and huge pages are not shared: set the limit to what is requested",
            f"{_first(_LIMITED, 'self.requests')} + ' \"' + self.requests[{_first(_LIMITED, 'self.requests')}] + "
            "'\" has no equal limit: devices and huge pages are not shared, set the limit to what is requested'",
            field_path=".requests",
        ),
        Rule(
            f"({_NAMES}).all(key, !key.startsWith('hugepages-')) || ({_NAMES}).exists(key, key in ['cpu', 'memory'])",
            "huge pages alone are refused: request cpu or memory beside them",
            f"({_NAMES}).filter(key, key.startsWith('hugepages-'))[0] + ' stands alone: request cpu or memory "
            "beside it'",
        ),
    )

    requests: ContainerQuantities = Field(default_factory=dict)
    """What the container is promised. Devices and huge pages need an equal limit."""
    limits: ContainerQuantities = Field(default_factory=dict)
    """What the container may use at most."""


Words = Annotated[
    list[Annotated[str, Bounds(max_length=32768)]],
    ListKind("atomic"),
    Bounds(max_items=128),
]


_ALONE = "self.exists_one(other, other.mountPath == one.mountPath)"
_MOST = 262144
_SIZE = " + ".join(
    [
        *(f"(has(self.{words}) ? self.{words}.map(word, word.size()).sum() : 0)" for words in ("command", "args")),
        "(has(self.env) ? self.env.map(entry, has(entry.value) ? entry.value.size() : 0).sum() : 0)",
    ]
)


class ContainerSpec(KubeModel):
    """One container: what is run, and what it is given."""

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"{_SIZE} <= {_MOST}",
            f"command, args and env are longer than {_MOST} characters together: mount a ConfigMap instead",
        ),
    )

    image: Annotated[
        str,
        Bounds(min_length=1, max_length=512),
        Rule(
            "!self.matches('[[:space:]]')",
            "not an image: use no spaces",
            "'\"' + self + '\" is not an image: use no spaces'",
        ),
    ]
    """The container's image."""
    command: Words = Field(default_factory=list)
    """The command, instead of the image's entrypoint."""
    args: Words = Field(default_factory=list)
    """Arguments of the command."""
    env: Annotated[list[EnvVar], ListKind("map", ("name",)), Bounds(max_items=64)] = Field(default_factory=list)
    """Environment variables; secrets belong into `volumes`."""
    volumes: Annotated[
        list[Volume],
        ListKind("map", ("name",)),
        Bounds(max_items=16),
        Rule(
            f"self.all(one, {_ALONE})",
            "two volumes have the same mountPath: choose another one for one of them",
        ),
    ] = Field(default_factory=list)
    """Secrets and ConfigMaps to mount."""


class MinimalPodSpec(ContainerSpec):
    """What a lifecycle Job runs: one container, and nothing that could reach beyond its purpose."""

    service_account: DnsSubdomain | None = None
    """Service account of the pod; by default one without rights and without a token. The token of another one is
    mounted if the manager is started with `--allowed-service-account` for it, for the time that the script has."""
    ttl_seconds_after_finished: Annotated[int, Bounds(minimum=600, maximum=604800)] = 600
    """How long the finished Job is kept; at least 600, so that it outlives a restart of the manager."""
    timeout_seconds: Annotated[int, Bounds(minimum=1, maximum=86400)] = 300
    """How long the command may take. What exceeds 300 is added to the claim's deadline."""
    node_selector: Labels = Field(default_factory=dict)
    """Labels of the nodes that may run the pod."""
    tolerations: Annotated[
        list[Annotated[JsonObject, ShapeOf(Toleration)]], ListKind("atomic"), Bounds(max_items=32)
    ] = Field(default_factory=list)
    """Tolerations, besides those for control-plane nodes that every lifecycle pod has."""
    resources: Annotated[JsonObject | None, ShapeOf(ResourceRequirements)] = None
    """Requests and limits of the container. Without any: 10m of CPU, and 256Mi of memory as request and limit."""
