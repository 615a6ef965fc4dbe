"""HTTPS connections to an API server that may be hostile.

A socket timeout limits only a single read. A server could therefore keep a thread busy by sending one byte at a time,
or use up the memory with an endless response. These connections limit the whole response.
"""

import contextlib
import socket
import ssl
import threading
import weakref
from typing import TYPE_CHECKING, Any, Final, override

import urllib3

from homelab_autoscaler.runtime import ClientConfig, deadline
from homelab_autoscaler.runtime.client import Transport

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Clock
    from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import Kubeconfig

_MAX_RESPONSE_BYTES: Final = 16 * 1024 * 1024


class _UncompressedPool(urllib3.HTTPSConnectionPool):
    """Never decompresses a response, which would bypass the size limit."""

    @override
    def urlopen(self, *args: Any, **kwargs: Any) -> urllib3.BaseHTTPResponse:
        kwargs["decode_content"] = False
        return super().urlopen(*args, **kwargs)


class GuardedTransport(Transport):
    """Ends each response at a size limit and at the deadline of the calling thread. It uses no proxy.

    Raises:
        KubeconfigError: A certificate or the key is invalid.
    """

    def __init__(self, kubeconfig: Kubeconfig, clock: Clock) -> None:
        sockets: weakref.WeakSet[ssl.SSLSocket] = weakref.WeakSet()
        lock = threading.Lock()
        self._sockets, self._sockets_lock = sockets, lock

        class GuardedSocket(ssl.SSLSocket):
            received = 0

            @override
            def sendall(self, *args: Any) -> None:
                self.received = 0
                with lock:
                    sockets.add(self)
                super().sendall(*args)

            @override
            def recv_into(self, *args: Any) -> int:
                if self.received > _MAX_RESPONSE_BYTES or deadline.remaining(clock) == 0:
                    raise OSError("the response is too large or too slow")
                count = super().recv_into(*args)
                self.received += count
                return count

        tls, url = kubeconfig.tls_context(), urllib3.util.parse_url(kubeconfig.server)
        tls.sslsocket_class = GuardedSocket
        self.config = ClientConfig(
            host=kubeconfig.server,
            authorization=lambda: f"Bearer {kubeconfig.token}" if kubeconfig.token else None,
            make_pool=lambda size: _UncompressedPool(
                url.host or "", url.port, maxsize=size, ssl_context=tls, server_hostname=kubeconfig.server_name or None
            ),
        )
        super().__init__(self.config, clock)

    def interrupt(self) -> None:
        """Make all requests and watches in progress fail. Later requests open new connections."""
        with self._sockets_lock:
            open_sockets = list(self._sockets)
        for entry in open_sockets:
            with contextlib.suppress(OSError):
                # `SSLSocket.shutdown` would turn off TLS first, and another thread could then send plain text.
                socket.socket.shutdown(entry, socket.SHUT_RDWR)

    @override
    def close(self) -> None:
        """Close all connections, including those in use, and reject new requests."""
        super().close()
        self.interrupt()
