"""Subscribes to the exec and process name change events of the Linux process connector over netlink.

The connector only works in the host's Linux namespaces. Elsewhere the kernel may silently ignore a subscription.
Receiving events proves nothing, because they also arrive for as long as any other process is subscribed. Only the
kernel's acknowledgement proves that the subscription works.

Source: Linux, include/uapi/linux/cn_proc.h and connector.h.
"""

import errno
import os
import select
import socket
import struct
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_NETLINK_CONNECTOR: Final = 11
_CN_IDX_PROC: Final = 1
"""The ID of the process connector. It serves as `idx`, as `val` (CN_VAL_PROC) and as the multicast group."""
_NLMSG_DONE: Final = 3
"""The netlink message type of all connector messages."""
_LISTEN: Final = 1
"""PROC_CN_MCAST_LISTEN: the request that starts a subscription."""
_IGNORE: Final = 2
"""PROC_CN_MCAST_IGNORE: the request that ends a subscription."""
_EVENT_ACK: Final = 0x0
_EVENT_EXEC: Final = 0x2
_EVENT_COMM: Final = 0x200
"""PROC_EVENT_COMM: a process changed its name, which Linux calls `comm`."""
_HEADERS: Final = struct.Struct("=IHHII IIIIHH")
"""nlmsghdr (len, type, flags, seq, pid), followed by cn_msg (idx, val, seq, ack, len, flags)."""
_ACK_FIELD: Final = 8
"""The position of `ack` in `_HEADERS`."""
_EVENT: Final = struct.Struct("=IIQII")
"""proc_event: type, cpu, timestamp, thread ID, process ID. In an acknowledgement, an errno replaces the thread ID."""
_BUFFER_SIZE: Final = 1 << 20
_MAX_MESSAGE_SIZE: Final = 4096
_DISCARD_STDOUT: Final = ((os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0),)
"""The `posix_spawn` file action that redirects file descriptor 1 to /dev/null."""
_ACK_TIMEOUT: Final = 1.0
"""Seconds to wait for the acknowledgement. Only very old kernels send it asynchronously."""


class EventsUnavailableError(Exception):
    """Kernel process events are not available to this process. The message says why."""


def _describe_wrong_network_namespace() -> str:
    """Explain why the kernel has no process connector in this network namespace."""
    try:
        # The files in /proc/PID/net belong to the network namespace. Unlike /proc/PID/ns, every user may read them.
        shares_node_network = Path("/proc/1/net/dev").stat().st_ino == Path("/proc/self/net/dev").stat().st_ino
    except OSError:
        shares_node_network = False
    if shares_node_network and os.getpid() != 1:
        return "process events are not available, because the node itself runs in a container, for example with kind"
    return "process events are only available in the host's network namespace (set hostNetwork: true on the pod)"


@dataclass(frozen=True, slots=True)
class EventBatch:
    """The events received since the last read.

    Attributes:
        pids: Processes that called exec or changed their name.
        count: Number of events, including those of threads.
        lost: The socket buffer overflowed, so some events were dropped.
    """

    pids: frozenset[int]
    count: int
    lost: bool


class KernelEvents:
    """A subscription to process events. It lasts until `close` is called.

    Args:
        buffer: Size of the socket's receive buffer in bytes.

    Raises:
        EventsUnavailableError: The subscription failed.
    """

    def __init__(self, buffer: int = _BUFFER_SIZE) -> None:
        try:
            self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_CONNECTOR)
        except OSError as error:
            raise EventsUnavailableError(
                f"the kernel does not support the netlink process connector: {error.strerror}"
            ) from error
        try:
            acknowledged = self._subscribe(buffer)
        except OSError as error:
            self._socket.close()
            if error.errno == errno.ECONNREFUSED:
                raise EventsUnavailableError(_describe_wrong_network_namespace()) from error
            raise EventsUnavailableError(
                f"the kernel denied access to process events ({error.strerror}). Older kernels require CAP_NET_ADMIN: "
                "set the Helm value agent.olderKernels=true, or use config/agent-older-kernels with Kustomize"
            ) from error
        if not acknowledged:
            self._socket.close()
            raise EventsUnavailableError(
                "the kernel did not acknowledge the subscription to process events. Run the agent in the host's PID "
                "and user namespaces (hostPID: true)"
            )

    def fileno(self) -> int:
        """Return the socket's file descriptor, which is readable when events are pending."""
        return self._socket.fileno()

    def read(self) -> EventBatch:
        """Read all pending events without blocking."""
        pids: set[int] = set()
        count = 0
        lost = False
        while True:
            try:
                data = self._socket.recv(_MAX_MESSAGE_SIZE)
            except BlockingIOError:
                return EventBatch(frozenset(pids), count, lost)
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                lost = True
                continue
            if len(data) < _HEADERS.size + _EVENT.size:
                continue
            event_type, _, _, thread_id, pid = _EVENT.unpack_from(data, _HEADERS.size)
            if event_type in {_EVENT_EXEC, _EVENT_COMM}:
                count += 1
                if thread_id == pid:  # Ignore events of threads other than the main thread.
                    pids.add(pid)

    def probe_rename(self) -> EventBatch | None:
        """Check that events still arrive by rewriting this process's name, which needs no child process.

        Returns:
            The events read during the check, or None if the expected event did not arrive.
        """
        comm_file = Path("/proc/self/comm")
        try:
            comm_file.write_bytes(comm_file.read_bytes().rstrip(b"\n"))
        except OSError:
            return None
        batch = self.read()  # The kernel queues the event before the write returns.
        # An overflow may have dropped the expected event, but also shows that events arrive.
        return batch if batch.lost or os.getpid() in batch.pids else None

    def probe_exec(self) -> EventBatch | None:
        """Check that exec events arrive by starting a short-lived child process.

        Returns:
            The events read during the check, or None if the expected event did not arrive.
        """
        program = "/proc/self/exe"
        try:
            pid = os.posix_spawn(program, [sys.executable, "--version"], {}, file_actions=_DISCARD_STDOUT)
        except OSError:
            return None
        os.waitpid(pid, 0)
        batch = self.read()
        return batch if batch.lost or pid in batch.pids else None

    def close(self) -> None:
        """Unsubscribe and close the socket."""
        try:
            self._send(struct.pack("=I", _IGNORE))
        except OSError:
            pass  # Closing the socket also ends the subscription.
        finally:
            self._socket.close()

    def _subscribe(self, buffer: int) -> bool:
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self._socket.bind((0, _CN_IDX_PROC))  # With port ID 0, the kernel assigns one.
        self._socket.setblocking(False)
        if not self._send_and_wait_for_ack(struct.pack("=I", _LISTEN)):
            return False
        # Repeat the request with a filter for the two event types. Do not wait for an acknowledgement: newer kernels
        # filter that out too, and older kernels ignore this request.
        self._send(struct.pack("=II", _LISTEN, _EVENT_EXEC | _EVENT_COMM))
        return True

    def _send_and_wait_for_ack(self, request: bytes) -> bool:
        """Send a request and return whether the kernel acknowledged it in time.

        Raises:
            OSError: Sending failed, or the kernel returned an error.
        """
        request_id = int.from_bytes(os.urandom(4), "little") >> 1  # 31 bits, so that adding 1 cannot overflow.
        self._send(request, request_id)
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        # Other subscribers' events arrive here too, so the timeout must not start again after each message.
        deadline = time.monotonic() + _ACK_TIMEOUT
        while (time_left := deadline - time.monotonic()) > 0 and poll.poll(time_left * 1000):
            try:
                data = self._socket.recv(_MAX_MESSAGE_SIZE)
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                continue
            if len(data) < _HEADERS.size + _EVENT.size:
                continue
            ack_number = _HEADERS.unpack_from(data)[_ACK_FIELD]
            event_type, _, _, error_code, _ = _EVENT.unpack_from(data, _HEADERS.size)
            # Acknowledgements go to all listeners. The one for this request has the request's ID plus one.
            if event_type == _EVENT_ACK and ack_number == request_id + 1:
                if error_code:
                    raise OSError(error_code, os.strerror(error_code))
                return True
        return False

    def _send(self, request: bytes, request_id: int = 0) -> None:
        size = _HEADERS.size + len(request)
        # The request's ID goes into `ack`. The flags and sequence numbers are all 0.
        header = _HEADERS.pack(
            size, _NLMSG_DONE, 0, 0, os.getpid(), _CN_IDX_PROC, _CN_IDX_PROC, 0, request_id, len(request), 0
        )
        self._socket.send(header + request)
