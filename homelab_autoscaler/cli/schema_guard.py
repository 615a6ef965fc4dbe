"""SchemaGuard: a manager does not lead under definitions that would drop what it writes."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api import names
from homelab_api.meta import abbreviate
from homelab_api.revision import SCHEMA
from homelab_autoscaler.claim import annotated
from homelab_autoscaler.cli.cluster import APPLY, KINDS, told
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.kinds import CustomResourceDefinition
from homelab_autoscaler.runtime import ApiError, Client
from homelab_autoscaler.runtime.client import Transport

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import ClientConfig, Clock
    from homelab_autoscaler.runtime.stop import StopSignal

log = structlog.get_logger(__name__)

_METADATA: Final = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
"""The schemas themselves are not asked for: read, they are megabytes."""


class SchemaGuard:
    """Looks at the start of a process, when it gets the lead, and `every` so many seconds while it has it."""

    name = "schema"

    def __init__(self, config: ClientConfig, clock: Clock, every: float = 300.0) -> None:
        self._config = config
        self._clock = clock
        self._every = every

    def check(self) -> None:
        """The first look.

        Raises:
            CommandError: a definition is older than this program, or cannot be read.
        """
        try:
            self._look()
        except ApiError as error:
            raise CommandError(told(self._config, error)) from error

    def check_again(self) -> None:
        """A later look; without an answer the one before stands.

        Raises:
            CommandError: a definition is older than this program.
        """
        try:
            self._look()
        except ApiError as error:
            log.warning("the schema number of the definitions cannot be read", error=str(error))

    def run(self, stop: StopSignal) -> None:
        """Look again and again until `stop` is set; raises as `check_again`."""
        while not self._clock.sleep(self._every, stop):
            self.check_again()

    def _look(self) -> None:
        transport = Transport(self._config, self._clock, accept=_METADATA)
        with closing(Client(self._config, self._clock, transport=transport)) as client:
            for kind in KINDS:
                found = client.get(CustomResourceDefinition, kind.resource.group_resource)
                said = found.metadata.annotations.get(names.ANNOTATION_SCHEMA, "")
                if (annotated.count(said) or 0) < SCHEMA:
                    raise CommandError(
                        f'the definition of {found.name} is older than this program ({names.ANNOTATION_SCHEMA} is "'
                        f'{abbreviate(said)}", needed is {SCHEMA}) and would drop fields, so this manager does not '
                        f"lead: {APPLY}, or upgrade the chart with crds.enabled=true"
                    )
