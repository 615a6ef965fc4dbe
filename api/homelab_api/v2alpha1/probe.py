"""The probe of a standalone machine, which is a machine that is not a Kubernetes node."""

from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel, Time
from homelab_api.schema import Bounds, CelRule, Host, ListType, OneOf, Port, pattern_rule


class TcpSocket(KubeModel):
    """A TCP port."""

    host: Host
    """Host name or IP address of the machine."""
    port: Port
    """Port number."""


class HttpGet(TcpSocket):
    """An HTTP GET request."""

    path: Annotated[
        str, Bounds(max_length=256), pattern_rule("^/[!-~]*$", "a path", "begin with a slash and use no spaces")
    ] = "/"
    """Path of the request."""
    scheme: Annotated[str, OneOf(("HTTP", "HTTPS"))] = "HTTP"
    """As in Kubernetes, the certificate of an HTTPS server is not verified."""


class ProbeHandler(KubeModel):
    """A network request that shows whether a service is running. Exactly one method must be set."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule("has(self.tcpSocket) != has(self.httpGet)", "set exactly one of tcpSocket, httpGet"),
    )

    tcp_socket: TcpSocket | None = None
    """Succeeds if a connection can be opened."""
    http_get: HttpGet | None = None
    """Succeeds if the status is from 200 to 399. Redirects are not followed."""
    timeout_seconds: Annotated[int, Bounds(minimum=1, maximum=10)] = 1
    """Timeout of one attempt."""

    @property
    def target(self) -> TcpSocket | None:
        """The settings of the method, or None if this version does not know the method."""
        return self.tcp_socket or self.http_get


class Probe(ProbeHandler):
    """How the operator sees that a standalone machine is on."""

    readiness: ProbeHandler | None = None
    """A second probe, for the machine's service. A claim becomes ready when both probes succeed."""
    aliases: Annotated[list[Host], ListType("set"), Bounds(max_items=16)] = Field(default_factory=list)
    """Other names and addresses of the machine that volumes use. They are not probed."""

    @property
    def handlers(self) -> tuple[ProbeHandler, ...]:
        """The probe itself, and its readiness probe if there is one."""
        return (self, self.readiness) if self.readiness else (self,)


class ProbeState(StrEnum):
    """The result of a machine's probes."""

    READY = "Ready"
    """All probes succeed."""
    NOT_READY = "NotReady"
    """The machine is on, but its readiness probe fails."""
    NO_RESPONSE = "NoResponse"
    """The machine is off, hung or disconnected, or the probe is wrong."""
    NOT_ALLOWED = "NotAllowed"
    """The installation does not allow a probe of this address."""

    @property
    def is_up(self) -> bool:
        """Whether the machine responds."""
        return self in {ProbeState.READY, ProbeState.NOT_READY}


class ProbeStatus(KubeModel):
    """The latest result of `spec.probe`."""

    state: ProbeState
    """The result."""
    message: Annotated[str, Bounds(max_length=1024)] = ""
    """Why a probe fails. It contains nothing from a response except the HTTP status."""
    address: Annotated[str, Bounds(max_length=64)] = ""
    """The IP address at which the machine last responded."""
    since: Time | None = None
    """When the machine began or ceased to respond."""
