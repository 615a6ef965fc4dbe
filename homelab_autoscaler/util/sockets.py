"""Time limits for blocking network calls."""

import socket
import threading
import time
from concurrent.futures import Future


def resolve(host: str, timeout: float) -> list[str]:
    """Return the IP addresses of a host. The system's lookup has no timeout, so it runs in its own thread.

    Raises:
        OSError: The lookup failed, or took more than `timeout` seconds.
        UnicodeError: The name is invalid.
    """
    addresses: Future[list[str]] = Future()

    def look_up() -> None:
        try:
            addresses.set_result([str(info[4][0]) for info in socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)])
        except (OSError, UnicodeError) as error:
            addresses.set_exception(error)

    threading.Thread(target=look_up, name="name-lookup", daemon=True).start()
    return addresses.result(timeout)


def seconds_until(deadline: float) -> float:
    """Return the time that is left until a monotonic deadline.

    Raises:
        TimeoutError: The deadline has passed.
    """
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise TimeoutError
    return seconds
