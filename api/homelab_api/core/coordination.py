"""Partial model of coordination.k8s.io/v1 Lease, used for kubelet heartbeats and leader election."""

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import ALL_FIELDS, KubeModel, KubeObject, MicroTime, ResourceInfo


class LeaseSpec(KubeModel):
    """The holder of a Lease and its renewal times. The times come from the holder's clock."""

    holder_identity: str | None = None
    lease_duration_seconds: int | None = None
    acquire_time: MicroTime | None = None
    renew_time: MicroTime | None = None
    lease_transitions: int | None = None


class Lease(KubeObject):
    """A coordination.k8s.io/v1 Lease."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("coordination.k8s.io", "v1", "Lease", "leases")
    read_limit: ClassVar[int] = 16 * 1024
    expendable_fields: ClassVar[tuple[str, ...]] = ALL_FIELDS

    spec: LeaseSpec = Field(default_factory=LeaseSpec)
