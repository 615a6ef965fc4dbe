"""Without the component for Cluster API a machine of it is told of, and nothing that was made for it is forgotten."""

from datetime import UTC, datetime, timedelta

from homelab_api.fivespot.v1alpha1 import MachineReason, ScheduledMachine
from homelab_autoscaler.schedule.backend.base import RemovalCause, RemovalRequest
from homelab_autoscaler.schedule.backend.not_installed import NotInstalledBackend

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)
ENDING = RemovalRequest(RemovalCause.DELETION, NOW, timedelta())
MACHINE = {"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "Machine", "name": "racked"}


def looked(**status):
    part = {"apiVersion": "k0smotron.io/v1beta1", "kind": "Part", "spec": {}}
    spec = {"schedule": {}, "clusterName": "home", "bootstrapSpec": part, "infrastructureSpec": part}
    machine = ScheduledMachine.model_validate({"metadata": {"name": "racked"}, "spec": spec, "status": status})
    backend = NotInstalledBackend()
    return backend, machine, backend.observe(machine, NOW)


def test_a_window_that_opens_says_what_to_install():
    backend, machine, seen = looked()
    (said,) = seen.conditions
    assert (said.status, said.reason) == ("Unknown", "BackendNotInstalled")
    for step in (backend.create, backend.maintain):
        outcome = step(machine, seen, NOW)
        assert outcome.reason is MachineReason.BACKEND_NOT_INSTALLED
        assert "install the component config/components/cluster-api" in outcome.error


def test_what_never_had_a_machine_can_go():
    backend, machine, seen = looked()
    assert not seen.exists
    assert backend.remove(machine, seen, ENDING, NOW).done
    assert backend.clean_up(machine, seen, NOW).done


def test_a_machine_that_was_made_before_is_kept_in_mind_and_holds_its_schedule():
    taint = {"key": "a", "effect": "NoExecute"}
    backend, machine, seen = looked(
        machineRef=MACHINE, nodeRef={"name": "n"}, providerID="p", appliedNodeTaints=[taint]
    )
    assert seen.exists
    assert (seen.refs.machine.name, seen.refs.node.name, seen.refs.provider_id) == ("racked", "n", "p")
    assert [found.key for found in seen.refs.taints] == ["a"]
    outcome = backend.remove(machine, seen, ENDING, NOW)
    assert not outcome.done
    assert outcome.reason is MachineReason.BACKEND_NOT_INSTALLED


def test_missing_component_never_completes_a_creation():
    backend, machine, seen = looked()
    assert not backend.create(machine, seen, NOW).done
