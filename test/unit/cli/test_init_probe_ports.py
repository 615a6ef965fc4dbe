"""`init` chooses only ports that the operator can reach too."""

import pytest

from homelab_api.v2alpha1.probe import ProbeState, ProbeStatus
from homelab_autoscaler.cli.init import probe_ports


@pytest.mark.parametrize(
    ("open_for_operator", "expected"),
    [({443, 445, 22}, [443, 445]), ({443, 22}, [443]), ({445, 22}, [445]), ({22}, [22])],
)
def test_port_that_a_firewall_closes_for_the_cluster_is_not_chosen(monkeypatch, open_for_operator, expected):
    def ports(probe):
        return [handler["tcpSocket"]["port"] for handler in (probe, probe.get("readiness")) if handler]

    def probe_from_cluster(probe):
        responses = [port in open_for_operator for port in ports(probe)]
        failed = ProbeState.NOT_READY if responses[0] else ProbeState.NO_RESPONSE
        return ProbeStatus(state=ProbeState.READY if all(responses) else failed)

    monkeypatch.setattr(probe_ports, "find_open_ports", lambda *_: {443, 445, 2049})

    probe, status = probe_ports.choose_probe("127.0.0.1", probe_from_cluster)

    assert (ports(probe), status.state) == (expected, ProbeState.READY)
