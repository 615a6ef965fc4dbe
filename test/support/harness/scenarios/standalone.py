"""Scenarios for a machine that is not a node, and for a node that depends on such a machine."""

from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK, Counters
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from harness.scenarios.lifecycle import Scenario, shutdown, wait_until_off
from harness.scenarios.requests import acting_user
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call
from homelab_api.v2alpha1.pod import MIN_JOB_TTL
from homelab_autoscaler.actions import modes
from homelab_autoscaler.slot.activity_record import ActivityRecord
from homelab_autoscaler.slot.connection_record import ConnectionRecord
from homelab_autoscaler.slot.responder import Identity, Responder

if TYPE_CHECKING:
    from virtual.runner import VirtualPool

_HOST: Final = "lab-h"
_ECHO_SECONDS: Final = 370


def standalone_claim_cycle(pool: VirtualPool, machine: str) -> None:
    """A claim powers a standalone machine on, and its deletion powers the machine off."""
    _claim(pool, machine)
    shutdown(pool, machine)


def probe_fails_during_boot(pool: VirtualPool, machine: str) -> None:
    """The boot times out. The machine is powered off only after its probe has been repaired."""
    pool.prober.silent.add(machine)
    claim = pool.create_claim(machine, Call.MANUAL, pool.now() + timedelta(minutes=10))
    pool.until("the timeout", lambda: pool.phase(claim) == "failed")
    _repair_probe(pool, machine)


def probe_fails_at_release(pool: VirtualPool, machine: str) -> None:
    """The claim ends without a shutdown. The machine is powered off only after its probe has been repaired."""
    pool.prober.silent.add(machine)
    pool.until("the probe fails", lambda: not pool.slot(machine).status.probe.state.is_up)
    pool.pass_time(30)  # Otherwise the release would race the wake Job.
    shutdown(pool, machine)
    _repair_probe(pool, machine)


def _repair_probe(pool: VirtualPool, machine: str) -> None:
    pool.pass_time(30)
    assert pool.power(machine) == "up"
    pool.prober.silent.clear()
    pool.until("the power-off", lambda: pool.power(machine) == "off")


def wake_only(pool: VirtualPool, machine: str) -> None:
    """A machine without a shutdown stays on after its claim, until it powers itself off."""
    standalone_claim_cycle(pool, machine)
    pool.pass_time(30)
    assert pool.power(machine) == "up"
    pool.send_manual_command("off")
    pool.until("the probe fails", lambda: not pool.slot(machine).status.probe.state.is_up)


def standalone_falls_asleep(pool: VirtualPool, machine: str) -> None:
    """A claimed machine falls asleep, and its custom startup runs once more."""
    pool.send_manual_command("off")
    pool.until("the probe fails", lambda: not pool.slot(machine).status.probe.state.is_up)
    pool.until("the probe succeeds", lambda: pool.slot(machine).status.probe.state.is_up)
    pool.settle()
    shutdown(pool, machine)


def another_device_answers(pool: VirtualPool, machine: str) -> None:
    """Another device has the machine's address. A request starts it anyway, and the wrong host key is stored."""
    pool.prober.replaced.add(machine)
    pool.wrong_host_keys.add(machine)
    pool.until("the wrong key", lambda: Responder.read(pool.slot(machine)).identity is Identity.WRONG_HOST_KEY)
    modes.set_on(acting_user(pool), pool.slot(machine), None)
    pool.until("the startup", lambda: Responder.read(pool.slot(machine)).was_started and pool.power(machine) == "up")
    pool.prober.replaced.clear()
    pool.wrong_host_keys.clear()
    pool.until("the right key", lambda: Responder.read(pool.slot(machine)).identity is Identity.CONFIRMED)
    modes.set_auto(acting_user(pool), pool.slot(machine))
    pool.until("the power-off", lambda: pool.power(machine) == "off")


def request_waits_for_off_time(pool: VirtualPool, machine: str) -> None:
    """A claim follows a power-off at once, and its startup waits."""
    shutdown(pool, machine)
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.pass_time(60)
    assert pool.power(machine) == "off"
    pool.until("ready", lambda: pool.phase(claim) == "ready")
    shutdown(pool, machine)


def mount_wakes_machine(pool: VirtualPool, machine: str, seconds: float = 90) -> None:
    """A pod mounts a share, which keeps the machine on beyond the idle timeout."""
    volumes = [{"name": "share", "nfs": {"server": f"{machine}.lan", "path": "/"}}]
    create_pending_pod(pool.client, "backup", pool.namespace, nodeName="node-worker", volumes=volumes)
    pool.until("ready", lambda: pool.slot(machine).status.phase == "ready")
    pool.pass_time(seconds)
    assert pool.power(machine) == "up"
    pool.client.delete(Pod, "backup", pool.namespace, grace_period=0)


def load_is_measured(pool: VirtualPool, machine: str) -> None:
    """The idle timeout is shorter than the measurement, so the power-off waits after its baseline."""
    pool.counters[machine] = Counters()
    mount_wakes_machine(pool, machine, 660)  # The baseline that follows the boot expires.
    pool.pass_time(110)
    assert pool.power(machine) == "up"


def connection_wakes_machine(pool: VirtualPool, machine: str) -> None:
    """A TV wakes the machine. A mount that reconnects is ignored before and after that, until the watcher dies."""

    def is_mount_ignored() -> bool:
        return bool(ConnectionRecord.read(pool.slot(machine)).ignored)

    pool.watcher.connect(machine, "192.0.2.30", every=3)
    pool.until("the mount is ignored", is_mount_ignored)
    pool.settle(_ECHO_SECONDS)
    pool.watcher.connect(machine, name="tv.lan")
    pool.until("ready", lambda: pool.slot(machine).status.phase == "ready")
    pool.until("the power-off", lambda: pool.power(machine) == "off")
    pool.until("the mount is ignored again", is_mount_ignored)
    pool.watcher.kill()
    pool.until("the report expires", lambda: not is_mount_ignored())
    pool.settle(MIN_JOB_TTL)  # Otherwise the check's Jobs would expire in only some runs.


def pod_wakes_host_and_guest(pool: VirtualPool, machine: str) -> None:
    """A pending pod boots the host and then its guest. They stop in the opposite order."""
    create_pending_pod(pool.client, "job", pool.namespace)
    pool.until("the pod runs", lambda: pool.client.get(Pod, "job", pool.namespace).status.phase == "Running")
    pool.settle()
    pool.client.delete(Pod, "job", pool.namespace, grace_period=0)
    pool.until("the guest is off", lambda: pool.power(machine) == "off")


def power_cut_with_other_guest(pool: VirtualPool, machine: str) -> None:
    """In a power cut, the host stays on for a guest that has no slot. Afterwards, it boots first."""
    use = pool.uses[_HOST]
    use.program = "guest 100 is running"
    pool.ups.report(LOW_BATTERY)
    pool.until("the guest is off", lambda: pool.slot(machine).status.phase == "off")
    pool.until("the check", lambda: ActivityRecord.read(pool.slot(_HOST)).recently_used)
    assert pool.power(_HOST) == "up"
    use.program = ""
    _wait_until_host_is_off(pool, machine)
    pool.ups.report(MAINS)
    pool.until("ready", lambda: pool.slot(machine).status.phase == "ready")
    pool.settle()
    pool.delete_claim(next(claim for claim in pool.claims() if claim.slot_name == machine))
    _wait_until_host_is_off(pool, machine)
    pool.settle(MIN_JOB_TTL)  # Otherwise the first shutdown Job would expire in only some runs.


def _add_worker(pool: VirtualPool, _machine: str) -> None:
    pool.add_machine("worker", on=True, create_slot=False, boot_seconds=1)


def _add_host(pool: VirtualPool, _machine: str) -> None:
    pool.add_standalone_machine(_HOST, boot_seconds=20.123)  # Between two probes, which orders the record.


def _boot_with_host(pool: VirtualPool, machine: str) -> None:
    _add_host(pool, machine)
    _claim(pool, machine)


def _wait_until_host_is_off(pool: VirtualPool, machine: str) -> None:
    for name in (_HOST, machine):
        wait_until_off(pool, name)


def _claim(pool: VirtualPool, machine: str) -> None:
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


_STANDALONE: Final = {"standalone": True, "activityCheck": ACTIVITY_CHECK}
_ON_DEMAND: Final = {"wakeOnDemand": {"idleTimeout": "1m"}}
_scenario = partial(Scenario, slot=_STANDALONE, group=_ON_DEMAND, virtual_only=True)
_with_host = partial(Scenario, slot={"dependsOn": [_HOST]}, wait_for_end=_wait_until_host_is_off, virtual_only=True)
STANDALONE_SCENARIOS: Final = (
    _scenario(standalone_claim_cycle),
    _scenario(probe_fails_during_boot),
    _scenario(probe_fails_at_release, before=_claim),
    _scenario(standalone_falls_asleep, before=_claim),
    _scenario(another_device_answers, slot=_STANDALONE | {"driver": "redfish"}),
    _scenario(request_waits_for_off_time, before=_claim, slot=_STANDALONE | {"minOffTime": "5m"}),
    _scenario(wake_only, slot={"standalone": True, "shutdownPodSpec": None}),
    _scenario(mount_wakes_machine, before=_add_worker),
    _scenario(load_is_measured, before=_add_worker),
    _scenario(connection_wakes_machine, slot=_STANDALONE | {"wakeOnConnection": True}),
    _with_host(pod_wakes_host_and_guest, before=_add_host, group=_ON_DEMAND | {"template": {"capacity": CAPACITY}}),
    _with_host(power_cut_with_other_guest, before=_boot_with_host, group={"ups": UPS_SPEC}),
)
