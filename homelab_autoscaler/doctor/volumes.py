"""Lists and resolves the servers of the cluster's volumes, for `doctor` and `init`."""

from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api.core.scheduling import SchedulingVolume
from homelab_api.core.storage import PersistentVolume, StorageClass
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.shares import servers_in, servers_of_volume
from homelab_autoscaler.doctor.neighbours import CronJob, values_at
from homelab_autoscaler.slot.machine_addresses import canonical_host, hosts_of
from homelab_autoscaler.util.sockets import resolve

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.demand.cluster import ClusterView

VOLUME_KINDS: Final = (PersistentVolume, StorageClass, PodSummary, CronJob)
_LOOKUP_SECONDS: Final = 2.0
_MAX_LOOKUPS: Final = 64


def volumes_by_server(view: ClusterView) -> dict[str, set[str]]:
    """Return the objects that define a volume on each server, such as `pv/media`. `view` has the `VOLUME_KINDS`."""
    found = defaultdict(set)
    for name, servers in (
        *((f"pv/{volume.name}", servers_of_volume(volume.spec)) for volume in view.all(PersistentVolume)),
        *((f"storageclass/{entry.name}", servers_in(entry.parameters.values())) for entry in view.all(StorageClass)),
        *((f"pod/{pod.key}", pod.state.servers) for pod in view.all(PodSummary) if not pod.ended),
        *(  # Most of the time, a CronJob has no pod.
            (f"cronjob/{job.namespace}/{job.name}", servers_of_volume(SchedulingVolume.model_validate(inline)))
            for job in view.all(CronJob)
            for inline in values_at(job.spec, "jobTemplate.spec.template.spec.volumes")
        ),
    ):
        for server in servers:
            found[server].add(name)
    return found


def resolve_servers(view: ClusterView, slots: Iterable[Node]) -> dict[str, set[str]]:
    """Return the IP addresses of the slots' hosts and of other volume servers. Empty if there is nothing to compare."""
    listed = {host for slot in slots for host in hosts_of(slot)}
    unlisted = sorted(volumes_by_server(view).keys() - listed)[:_MAX_LOOKUPS] if listed else []
    hosts = [*listed, *unlisted] if unlisted else []
    with ThreadPoolExecutor(_MAX_LOOKUPS) as threads:
        return dict(zip(hosts, threads.map(addresses_of, hosts), strict=True))


def addresses_of(host: str) -> set[str]:
    """Return the IP addresses of a host, or none if this computer cannot resolve it."""
    with suppress(OSError, UnicodeError):
        return set(map(canonical_host, resolve(host, _LOOKUP_SECONDS)))
    return set()
