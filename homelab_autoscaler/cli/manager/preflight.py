"""Checks that must pass before the operator acts: the API server is reachable and the CRDs are up to date."""

from contextlib import closing
from typing import TYPE_CHECKING, ClassVar, Final

import structlog
from pydantic import Field

from homelab_api import names
from homelab_api.meta import Conditions, KubeModel, KubeObject, ResourceInfo, abbreviate
from homelab_api.revision import SCHEMA_REVISION
from homelab_autoscaler.cli.connection import (
    CUSTOM_RESOURCES,
    ServerUnavailableError,
    check_cluster,
    describe_api_error,
)
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.install.lookup import APPLY_CRDS_HINT
from homelab_autoscaler.runtime import ApiError, Client
from homelab_autoscaler.runtime.client import Transport
from homelab_autoscaler.slot import annotation_values

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import ClientConfig, Clock, StopSignal

log = structlog.get_logger("homelab_autoscaler.manager")
_RETRY_INTERVAL: Final = 2.0


def wait_for_api_server(config: ClientConfig, namespace: str | None, clock: Clock, stop: StopSignal) -> bool:
    """Wait until the API server responds. Return False if `stop` is set first.

    A pod can start before its network is ready. This function has no timeout. The health endpoints are not served yet,
    so the pod's startup probe eventually fails and the kubelet restarts the container.

    Raises:
        CommandError: The request is denied, or a CRD is missing.
    """
    while not stop.is_set():
        try:
            check_cluster(config, namespace)
        except ServerUnavailableError as error:
            log.warning("waiting for the API server", error=str(error))
            clock.sleep(_RETRY_INTERVAL, stop)
        else:
            break
    return not stop.is_set()


_ACCEPT_METADATA_ONLY: Final = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
"""Accept header that requests only metadata. The parsed CRD schemas would take megabytes of memory."""


class CrdStatus(KubeModel):
    """The status of a CustomResourceDefinition."""

    conditions: Conditions | None = None  # Null until the API server has processed the CRD.


class CustomResourceDefinition(KubeObject):
    """An apiextensions.k8s.io/v1 CustomResourceDefinition, without its spec."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )

    status: CrdStatus = Field(default_factory=CrdStatus)

    @property
    def established(self) -> bool:
        """Whether the API server serves the custom resource."""
        return any(entry.type == "Established" and entry.status == "True" for entry in self.status.conditions or ())


class CrdVersionChecker:
    """Stops the operator if a CRD is outdated, because the API server would prune fields that the operator writes.

    The check runs at startup, on becoming the leader, and every `interval` seconds while leading.
    """

    name = "schema"
    """The name under which the manager runs `run`."""

    def __init__(self, config: ClientConfig, clock: Clock, interval: float = 300.0) -> None:
        self._config = config
        self._clock = clock
        self._interval = interval

    def check(self) -> None:
        """Check the CRDs at startup. Unlike `recheck`, fail if they cannot be read.

        Raises:
            CommandError: A CRD is older than this program or cannot be read.
        """
        try:
            self._verify_crds()
        except ApiError as error:
            raise CommandError(describe_api_error(self._config, error)) from error

    def recheck(self) -> None:
        """Check the CRDs again. If they cannot be read, log a warning and let the operator continue.

        Raises:
            CommandError: A CRD is older than this program.
        """
        try:
            self._verify_crds()
        except ApiError as error:
            log.warning("cannot read the schema version of the CRDs", error=str(error))

    def run(self, stop: StopSignal) -> None:
        """Call `recheck` periodically until `stop` is set."""
        while not self._clock.sleep(self._interval, stop):
            self.recheck()

    def _verify_crds(self) -> None:
        transport = Transport(self._config, self._clock, accept=_ACCEPT_METADATA_ONLY)
        with closing(Client(self._config, self._clock, transport=transport)) as client:
            for kind in CUSTOM_RESOURCES:
                crd = client.get(CustomResourceDefinition, kind.resource.group_resource)
                schema_version = crd.metadata.annotations.get(names.ANNOTATION_SCHEMA, "")
                installed_revision = annotation_values.read_count(schema_version) or 0  # 0 if missing or invalid.
                if installed_revision < SCHEMA_REVISION:
                    raise CommandError(
                        f"the CRD {crd.name} is older than this operator, so the API server would drop fields "
                        f'({names.ANNOTATION_SCHEMA} is "{abbreviate(schema_version)}", expected {SCHEMA_REVISION}). '
                        f"{APPLY_CRDS_HINT} The chart needs the value crds.enabled=true."
                    )
