"""The addresses that the administrator allows the operator to probe."""

import re
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import TYPE_CHECKING, Final

from homelab_api.addresses import host_fix
from homelab_autoscaler.slot.machine_addresses import canonical_host, parse_ip

if TYPE_CHECKING:
    from collections.abc import Iterable

ALLOW_HINT: Final = "add the host or its network to the Helm value probes.allowed (flag --allowed-probe)"


@dataclass(frozen=True, slots=True)
class AllowedProbes:
    """The Helm value `probes.allowed`. By default, nothing is allowed."""

    names: frozenset[str] = frozenset()
    networks: tuple[IPv4Network | IPv6Network, ...] = ()

    @classmethod
    def parse(cls, entries: Iterable[str]) -> AllowedProbes:
        """Build the list from IP addresses, CIDRs and host names.

        Raises:
            ValueError: An entry is none of these.
        """
        names, networks = set(), []
        for entry in entries:
            if re.fullmatch(r"[0-9.]+|.*:.*", entry) or host_fix(entry):
                networks.append(ip_network(entry))
            else:
                names.add(canonical_host(entry))
        return cls(frozenset(names), tuple(networks))

    def allows(self, host: str, address: str = "") -> bool:
        """Return whether `host` may be probed at an IP address. Without one, return whether that is possible."""
        if canonical_host(host) in self.names:
            return True
        ip = parse_ip(address or host)
        return any(ip is None or ip in network for network in self.networks)
