"""HTTP serving for the manager. Start with `server`, which runs an aiohttp application.

Only the socket and TLS helpers are exported here, so that importing this package does not load aiohttp.
"""

from homelab_autoscaler.runtime.http.listen import WILDCARDS, format_address, listen, parse_address
from homelab_autoscaler.runtime.http.tls import load_pair

__all__ = ["WILDCARDS", "format_address", "listen", "load_pair", "parse_address"]
