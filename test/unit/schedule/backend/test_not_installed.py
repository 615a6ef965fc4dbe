"""Tests for Cluster API ScheduledMachines when the Cluster API component is not installed."""

from datetime import UTC, datetime, timedelta

from homelab_api.fivespot.v1beta1 import MachineReason, ScheduledMachine
from homelab_autoscaler.schedule.backend.base import RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.backend.not_installed import NotInstalledBackend

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
ENDING = RemovalRequest(RemovalCause.DELETION, NOW, timedelta())
MACHINE = {"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "Machine", "name": "racked"}


def observe(**status):
    part = {"apiVersion": "k0smotron.io/v1beta1", "kind": "Part", "spec": {}}
    spec = {"schedule": {}, "clusterName": "home", "bootstrapSpec": part, "infrastructureSpec": part}
    machine = ScheduledMachine.model_validate({"metadata": {"name": "racked"}, "spec": spec, "status": status})
    backend = NotInstalledBackend()
    return backend, machine, backend.observe(machine, NOW)


def test_open_window_reports_component_to_install():
    backend, machine, observed = observe()
    (condition,) = observed.conditions
    assert (condition.status, condition.reason) == ("Unknown", "BackendNotInstalled")
    for step in (backend.create, backend.maintain):
        outcome = step(machine, observed, NOW)
        assert outcome.reason is MachineReason.BACKEND_NOT_INSTALLED
        assert "Helm value clusterAPI.enabled=true" in outcome.error


def test_deletion_completes_when_no_machine_was_created():
    backend, machine, observed = observe()
    assert not observed.exists
    assert backend.remove(machine, observed, ENDING, NOW).done
    assert backend.clean_up(machine, observed, NOW).done


def test_existing_machine_keeps_its_references_and_blocks_deletion():
    taint = {"key": "a", "effect": "NoExecute"}
    backend, machine, observed = observe(
        machineRef=MACHINE, nodeRef={"name": "n"}, providerID="p", appliedNodeTaints=[taint]
    )
    assert observed.exists
    assert (observed.refs.machine.name, observed.refs.node.name, observed.refs.provider_id) == ("racked", "n", "p")
    assert [applied.key for applied in observed.refs.taints] == ["a"]
    outcome = backend.remove(machine, observed, ENDING, NOW)
    assert not outcome.done
    assert outcome.reason is MachineReason.BACKEND_NOT_INSTALLED


def test_missing_component_never_completes_a_creation():
    backend, machine, observed = observe()
    assert not backend.create(machine, observed, NOW).done
