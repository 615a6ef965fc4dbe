"""HTTP serving for the manager. Start with `server`, which runs an aiohttp application.

Only the socket helpers are exported here, so that importing this package does not load aiohttp.
"""

from homelab_autoscaler.runtime.http.listen import WILDCARDS, format_address, listen, parse_address

__all__ = ["WILDCARDS", "format_address", "listen", "parse_address"]
