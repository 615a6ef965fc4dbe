"""Every kind of stored state.

Each state is a generator. Up to its `yield`, it creates the state with the old release and waits until the machines are
at rest. The remainder runs after the upgrade: it checks the state's meaning, and that held operations go on.
"""

import json
from collections.abc import Callable, Generator
from datetime import datetime
from typing import Final

from harness.pool import PodDisruptionBudget

from homelab_api import names
from homelab_api.core import CSINode, Pod, Secret
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ApiError, MergePatch
from homelab_simulation.demo.pool import power
from upgrades.lab import POOL, Lab, power_pod

type State = Callable[[Lab], Generator[None]]

_NEVER: Final = 1e6
"""The duration of a simulated step that only the test ends."""
_WORKLOADS: Final = "default"


def mode_on(lab):
    machine = lab.add_running("on")
    yield
    assert lab.mode(machine) == ("on", None)
    lab.set_mode("auto", machine)
    lab.expect(machine, "off")


def mode_on_with_end(lab):
    machine = lab.add_running("on-until", POOL, f"--until={lab.end}")
    yield
    assert lab.mode(machine) == ("on", lab.end)


def mode_off(lab):
    machine = lab.add_running("off")
    lab.set_mode("off", machine)
    lab.until_off(machine)
    lab.add_schedule(machine)
    yield
    assert lab.mode(machine) == ("off", None)
    lab.set_mode("auto", machine)
    lab.expect(machine, "on")


def mode_off_with_end(lab):
    machine = lab.add("off-until")
    lab.set_mode("off", machine, f"--until={lab.end}")
    lab.add_schedule(machine)
    yield
    assert lab.mode(machine) == ("off", lab.end)


def mode_on_for_a_pool(lab):
    pool = lab.add_pool("rack")
    machine = lab.add("on-by-pool", pool)
    lab.set_mode("on", f"--pool={pool}", f"--until={lab.end}")
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("on", lab.end)


def script(lab):
    """The old CLI keeps running during and after the upgrade."""
    machine = lab.add("script")
    process = lab.cluster.start_cli(lab.command_name("run"), machine, "--", "cat")
    lab.until_on(machine)
    renews_a_claim = lab.format == 1
    yield
    assert process.poll() is None
    if renews_a_claim:
        assert lab.after[machine]["mode"] == "on"
        assert lab.after[machine]["modeUntil"] is not None
    else:
        assert (lab.mode(machine), lab.requests(machine)) == (("auto", None), {"Script": None})


def paused_while_off(lab):
    machine = lab.add("paused-off", paused=True)
    lab.add_schedule(machine)
    yield
    lab.set_mode("on", machine)
    lab.expect(machine, "on")


def paused_while_on(lab):
    machine = lab.add_running("paused-on")
    lab.patch(Node, machine, {"spec": {"paused": True}})
    yield
    lab.set_mode("off", machine)
    lab.expect(machine, "off")


def one_boot_at_a_time(lab):
    has_spacing = lab.format == 1
    pool = lab.add_pool("spaced", **({"bootSpacing": "10m"} if has_spacing else {}))
    circuit = {} if has_spacing else {"circuit": {"name": "cellar"}}
    first = lab.add_computer("spaced-booting", pool, join_refused=True)
    lab.add_slot(first, pool, **circuit)
    second = lab.add("spaced-waiting", pool, **circuit)
    lab.set_mode("on", first)
    lab.until_commands(first, "on")
    lab.set_mode("on", second)
    yield
    assert lab.mode(first) == lab.mode(second) == ("on", None)
    lab.cluster.set_behaviour(first, join_refused=False)
    lab.expect(second, "on")


def _add_scheduled(lab, name):
    lab.add_schedule(lab.add(name))
    lab.until_on(name)
    return name


def open_window(lab):
    machine = _add_scheduled(lab, "scheduled")
    yield
    assert lab.mode(machine) == ("auto", None)
    assert lab.requests(machine) == {"Schedule": lab.end}


def window_skipped_by_deleting_the_claim(lab):
    machine = _add_scheduled(lab, "skip-until")
    lab.cluster.client.delete(NodeClaim, lab.slot(machine).status.claim, POOLS_NAMESPACE)
    lab.until_off(machine)
    yield
    assert f"skipped until {lab.end}" in lab.after[machine]["message"]


def window_skipped(lab):
    machine = _add_scheduled(lab, "override-off")
    lab.cluster.cli("schedule", machine, "--skip")
    lab.until_off(machine)
    yield
    assert f"skipped until {lab.end}" in lab.after[machine]["message"]
    lab.cluster.cli("schedule", machine, "--follow")
    lab.expect(machine, "on")


def window_extended(lab):
    machine = lab.add("override-on")
    lab.add_schedule(machine, is_open=False)
    lab.cluster.cli("schedule", machine, "--extend=2h")
    lab.until_on(machine)
    yield
    assert lab.requests(machine) == {"Schedule": lab.before[machine]["schedule"]["changesAt"]}


def mode_on_outside_the_window(lab):
    machine = lab.add("on-outside-window")
    lab.add_schedule(machine, is_open=False)
    lab.set_mode("on", machine, *(["--force"] if lab.format == 1 else []))
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("on", None)


def freeze(lab):
    pool = lab.add_pool("frozen")
    running, requested = lab.add_running("frozen-on", pool), lab.add("frozen-off", pool)
    lab.cluster.cli("freeze", pool, f"--until={lab.end}", "--reason=new switch", "--wait")
    lab.set_mode("auto", running)
    lab.set_mode("on", requested)
    yield
    assert (lab.mode(running), lab.mode(requested)) == (("auto", None), ("on", None))
    assert lab.end in lab.cluster.cli("explain", requested, "-o", "json")
    lab.cluster.cli("unfreeze", pool)
    lab.expect(running, "off")
    lab.expect(requested, "on")


def adopted(lab):
    pool = lab.add_pool("adopting", adoptRunningMachines=True)
    machine = lab.add_slot(lab.add_computer("adopted", pool, on=True), pool)
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("auto", None)
    assert lab.requests(machine) == {"Adopt": None}


def _init(lab, machine):
    """Add the machine to a pool of the same name with `init`, and return the output."""
    settings = (f"address={lab.cluster.bmc_url}", f"system={machine}", "username=admin")
    flags = [
        "--power=redfish",
        *(f"--set=redfish.{setting}" for setting in settings),
        "--secret-file=redfish.password=-",
    ]
    flags += [f"--pool={machine}", "--autoscaling=none", "--no-activity-check", "--apply"]
    return lab.cluster.cli("init", machine, *flags, stdin="password")


def untested(lab):
    machine = lab.add_computer("untested", "untested", on=True)
    _init(lab, machine)
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("auto", None)
    assert "PowerTest" in lab.requests(machine)


def tested(lab):
    machine = lab.add_computer("tested", "tested", on=True)
    _init(lab, machine)
    lab.until_on(machine)
    lab.cluster.cli("power", "test", machine, "--yes")
    yield
    assert lab.mode(machine) == ("auto", None)
    assert lab.requests(machine) == {"Adopt": None}
    assert f"power test {machine}" not in lab.cluster.cli("init", machine, f"--pool={machine}", "--apply")


def power_button(lab):
    pool = lab.add_pool("keep-for", manualPowerOn={"keepFor": "2h"})
    machine = lab.add_running("keep-for", pool)
    lab.set_mode("auto", machine)
    lab.until_off(machine)
    lab.until("the Node is deleted", lambda: lab.cluster.pool().node(machine) is None)
    lab.cluster.on_machine(machine, lambda simulated: simulated.press_button())
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("auto", None)
    (end,) = lab.requests(machine).values()
    assert f"until {end}" in lab.before[machine]["message"]


def reclaim(lab):
    machine = _add_scheduled(lab, "reclaimed")
    lab.cluster.cli("reclaim", machine, "--reason=video editing", "--yes", "--wait")
    yield
    assert lab.after[machine]["status"] == "Reclaimed"
    assert lab.cluster.pool().node(machine).spec.unschedulable
    lab.cluster.cli("return", machine)
    lab.until_on(machine)


def returned(lab):
    machine = lab.add_running("returned")
    lab.cluster.cli("reclaim", machine, "--yes", "--wait")
    lab.cluster.cli("return", machine, "--wait")
    yield
    assert lab.mode(machine) == ("auto", None)


def _add_longhorn_node(lab, name, **behaviour):
    lab.add_computer(name, **behaviour)
    driver = {"name": "driver.longhorn.io", "nodeID": name}
    lab.create(CSINode, {"metadata": {"name": name}, "spec": {"drivers": [driver]}}, None)
    lab.set_mode("on", lab.add_slot(name))
    lab.until_on(name)
    lab.until("the driver is found", lambda: "longhorn" in str(lab.slot(name).status.conditions))
    return name


def _shut_down_longhorn_node(lab, machine):
    lab.set_mode("auto", machine)
    lab.until_commands(machine, "on", "off")
    # The driver deregisters when its pod stops.
    lab.cluster.client.patch(CSINode, machine, None, MergePatch({"spec": {"drivers": []}}))


def kept_node(lab):
    machine = _add_longhorn_node(lab, "longhorn-off")
    _shut_down_longhorn_node(lab, machine)
    lab.until_off(machine)
    yield
    lab.set_mode("on", machine)
    lab.expect(machine, "on")
    lab.until_on(machine)


def kept_node_during_shutdown(lab):
    machine = _add_longhorn_node(lab, "longhorn-stopping", announce_shutdown=False, stop_seconds=_NEVER)
    uid = lab.cluster.pool().node(machine).uid
    _shut_down_longhorn_node(lab, machine)
    yield
    lab.cluster.on_machine(machine, lambda simulated: simulated.cut_power())
    lab.until_off(machine)
    lab.set_mode("on", machine)
    lab.expect(machine, "on")
    lab.until_on(machine)
    assert lab.cluster.pool().node(machine).uid == uid


def machine_identity(lab):
    """A machine that runs under another slot's node name is not powered off through that slot."""
    machine = lab.add_running("identity")
    lab.set_mode("auto", machine)
    lab.until_off(machine)
    wrong = lab.add_slot(lab.add_computer("identity-wrong", on=True, ids_of=machine))
    lab.until("the IDs are recognized", lambda: "IdentityMismatch" in str(lab.slot(wrong).status.conditions))
    yield
    assert "WrongMachine" in json.dumps(lab.after[wrong]["problems"])


def shared_power_devices(lab):
    """Two slots name the power device of another running machine by mistake. One such machine then loses its slot."""

    def redfish(machine):
        return {"power": power(machine, lab.cluster.bmc_url)}

    def try_to_share(slot, owner):
        try:
            lab.patch(Node, slot, {"spec": redfish(owner)})
        except ApiError:  # The API server still calls the webhook.
            return False
        return True

    older, orphan = (lab.add(name, **redfish(name)) for name in ("device-older-slot", "device-orphan"))
    owner, deleted = (lab.add_running(name, **redfish(name)) for name in ("device-owner", "device-deleted"))
    with lab.cluster.webhook_down():
        lab.until("the older slot is changed", lambda: try_to_share(older, owner))
        lab.until("the other slot is changed", lambda: try_to_share(orphan, deleted))
    uid = lab.slot(deleted).uid
    lab.until("the conflict is recorded", lambda: uid in str(lab.slot(orphan).metadata.annotations))
    if lab.format == 1:  # Otherwise this release powers the machine off.
        lab.patch(Node, deleted, {"metadata": {"annotations": {names.ANNOTATION_ABANDON: uid}}})
    lab.cluster.pool().delete_slot(deleted)
    lab.until("the slot is deleted", lambda: lab.cluster.pool().slot_or_none(deleted) is None)
    lab.add_schedule(older)
    lab.set_mode("on", orphan)
    lab.until("the device is found on", lambda: "already on" in str(lab.slot(orphan).status.conditions))
    lab.set_mode("off", orphan)
    yield
    assert f"also used by slot {owner}" in json.dumps(lab.after[older])
    assert "deleted while its machine may have been on" in json.dumps(lab.after[orphan])
    assert not lab.after[owner]["problems"]


def standalone_in_use(lab):
    machine = lab.add_standalone("standalone-in-use", use="film")
    lab.set_mode("on", machine)
    lab.until_on(machine)
    lab.set_mode("off", machine)
    lab.until("the check has answered", lambda: "InUse" in str(lab.slot(machine).metadata.annotations))
    yield
    assert lab.mode(machine) == ("off", None)
    lab.cluster.set_behaviour(machine, use="idle")
    lab.expect(machine, "off")


def host_with_dependent(lab):
    host = lab.add_standalone("host", lab.add_pool("hosts", wakeOnDemand={"idleTimeout": "1s"}))
    guest = lab.add_running("dependent", dependsOn=[host])
    yield
    assert (lab.mode(host), lab.mode(guest)) == (("auto", None), ("on", None))
    assert lab.requests(host) == {"Dependency": None}


def _run_pod(lab, machine):
    """Create a pod with the machine's name that can run only there."""
    spec = {"nodeSelector": {names.LABEL_HOSTNAME: machine}, "containers": [{"name": "work", "image": "work"}]}
    lab.create(Pod, {"metadata": {"name": machine, "labels": {"app": machine}}, "spec": spec}, _WORKLOADS)
    lab.until("the pod runs", lambda: lab.cluster.client.get(Pod, machine, _WORKLOADS).status.phase == "Running")


def _wake_for_pod(lab, name, idle_timeout):
    lab.add(
        name, lab.add_pool(name, wakeOnDemand={"idleTimeout": idle_timeout}), nodeCapacity={"cpu": "4", "memory": "8Gi"}
    )
    _run_pod(lab, name)
    lab.until_on(name)
    return name


def woken_for_pod(lab):
    machine = _wake_for_pod(lab, "on-demand-busy", "10s")
    yield
    assert lab.requests(machine) == {"WakeOnDemand": None}
    lab.cluster.client.delete(Pod, machine, _WORKLOADS)
    lab.expect(machine, "off")


def idle_timeout(lab):
    machine = _wake_for_pod(lab, "on-demand-idle", "2h")
    lab.cluster.client.delete(Pod, machine, _WORKLOADS)
    yield
    assert lab.before[machine]["idle"]["releaseAt"]
    assert lab.after[machine]["idle"] == lab.before[machine]["idle"]


def maintenance_wake(lab):
    pool = lab.add_pool("maintained", maintenance={"afterOff": "1s", "duration": "2h"})
    machine = lab.add("maintenance-running", pool)
    lab.until_on(machine)
    yield
    assert lab.mode(machine) == ("auto", None)
    ends_at = datetime.fromisoformat(lab.before[machine]["maintenance"]["endsAt"])
    assert lab.requests(machine) == {"Maintenance": format_time(ends_at.replace(microsecond=0))}


def maintenance_later(lab):
    machine = lab.add_running("maintenance-later", lab.add_pool("maintained-later", maintenance={}))
    lab.set_mode("auto", machine)
    lab.until_off(machine)
    yield
    before, after = (dict(reports[machine]["maintenance"]) for reports in (lab.before, lab.after))
    shift = datetime.fromisoformat(after.pop("nextAt")) - datetime.fromisoformat(before.pop("nextAt"))
    assert abs(shift.total_seconds()) < 1, "format 1 drops only the fraction of a second"
    assert after == before


def boot(lab):
    machine = lab.add_slot(lab.add_computer("booting", join_refused=True))
    lab.set_mode("on", machine)
    lab.until_commands(machine, "on")
    yield
    assert (lab.after[machine]["status"], lab.mode(machine)) == ("Starting", ("on", None))
    lab.cluster.set_behaviour(machine, join_refused=False)
    lab.until_on(machine)


def drain(lab):
    machine = lab.add_running("draining")
    _run_pod(lab, machine)
    budget = {"maxUnavailable": 0, "selector": {"matchLabels": {"app": machine}}}
    lab.create(PodDisruptionBudget, {"metadata": {"name": machine}, "spec": budget}, _WORKLOADS)
    lab.set_mode("auto", machine)
    lab.until("the node is cordoned", lambda: lab.cluster.pool().node(machine).spec.unschedulable)
    yield
    assert lab.mode(machine) == ("auto", None)
    assert lab.cluster.pool().node(machine).spec.unschedulable
    assert not lab.cluster.client.get(Pod, machine, _WORKLOADS).deleting
    lab.cluster.client.delete(PodDisruptionBudget, machine, _WORKLOADS)
    lab.expect(machine, "off")
    lab.until_off(machine)


def _add_stopping(lab, name):
    """Create a machine that has received its power-off command and still has a heartbeat."""
    lab.add_slot(lab.add_computer(name, announce_shutdown=False, stop_seconds=_NEVER))
    lab.set_mode("on", name)
    lab.until_on(name)
    lab.set_mode("auto", name)
    lab.until_commands(name, "on", "off")
    return name


def shutdown(lab):
    machine = _add_stopping(lab, "shutdown-sent")
    yield
    assert (lab.after[machine]["status"], lab.mode(machine)) == ("Stopping", ("auto", None))
    lab.cluster.on_machine(machine, lambda simulated: simulated.cut_power())
    lab.until_off(machine)


def power_jobs_that_have_not_started(lab):
    """The pods of both Jobs wait for a Secret."""
    volumes = {"volumes": [{"name": "late", "mountPath": "/etc/late", "secretName": "late"}]}
    starting = lab.add("startup-job-waiting", startupPodSpec=power_pod("on", "startup-job-waiting") | volumes)
    lab.set_mode("on", starting)
    stopping = lab.add_running(
        "shutdown-job-waiting", shutdownPodSpec=power_pod("off", "shutdown-job-waiting") | volumes
    )
    lab.set_mode("auto", stopping)
    jobs = lab.cluster.pool().jobs
    lab.until("the shutdown Job exists", lambda: any(job.name.startswith(f"{stopping}-shutdown") for job in jobs()))
    yield
    lab.create(Secret, {"metadata": {"name": "late"}})
    lab.expect(starting, "on")
    lab.expect(stopping, "off")


def power_cut(lab):
    ups = lab.cluster.ups
    nut = {"address": ups.address, "name": ups.name}
    pool = lab.add_pool("power-cut", adoptRunningMachines=True, ups={"nut": nut, "resumeAfter": "1s"})
    endless, timed = lab.add_running("shed-on", pool), lab.add_running("shed-on-until", pool, f"--until={lab.end}")
    found = lab.add_slot(lab.add_computer("shed-adopted", pool, on=True), pool)
    lab.until_on(found)
    ups.set("OB LB", 10)
    for machine in (endless, timed, found):
        lab.until_off(machine)
    yield
    assert [*map(lab.mode, (endless, timed, found))] == [("on", None), ("on", lab.end), ("auto", None)]
    ups.set("OL", 100)
    for machine in (endless, timed, found):
        lab.expect(machine, "on")


_FORMAT_1_ONLY: Final = (paused_while_off, paused_while_on, window_skipped_by_deleting_the_claim)
_ALL_FORMATS: Final = (
    mode_on,
    mode_on_with_end,
    mode_on_outside_the_window,
    mode_on_for_a_pool,
    mode_off,
    mode_off_with_end,
    script,
    one_boot_at_a_time,
    open_window,
    window_skipped,
    window_extended,
    freeze,
    adopted,
    untested,
    tested,
    power_button,
    reclaim,
    returned,
    kept_node,
    kept_node_during_shutdown,
    machine_identity,
    shared_power_devices,
    standalone_in_use,
    host_with_dependent,
    woken_for_pod,
    idle_timeout,
    maintenance_wake,
    maintenance_later,
    boot,
    drain,
    shutdown,
    power_jobs_that_have_not_started,
    power_cut,
)


def states_of(number: int) -> tuple[State, ...]:
    """Return the states that the release with this format can store."""
    return _ALL_FORMATS + _FORMAT_1_ONLY if number == 1 else _ALL_FORMATS
