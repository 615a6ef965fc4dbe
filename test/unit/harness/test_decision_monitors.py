"""The monitors that judge power commands against the ground truth detect violations and accept similar valid runs."""

import pytest
from harness.monitors.apps import AppsStopFirst
from harness.monitors.decisions import (
    KeptOnAfterBoot,
    NoCommandWithoutReason,
    NoPodPoweredOffUnevicted,
    NoPowerCycleWhileRequested,
    NoPowerOffUnderOwner,
    NoReclaimWithoutPowerButton,
    NoShutdownWhileSilent,
)
from harness.monitors.history_builder import MANAGER, HistoryBuilder, timestamp_after
from harness.monitors.power import OneOperationAtATime, WakesOnlyWhileClaimed
from harness.monitors.requests import ListedRequestsExist, OneClaimAtATime, UserRequestsKept
from harness.monitors.schedules import ClaimKeptDuringWindow
from harness.monitors.ups import NoClaimOrShutdownBeforeResume, ShedMachinesReturn, ShedsOnlyWhatItMay
from harness.monitors.wakes import IdleReleaseSparesNeededPods, MaintenanceTakesTurns, WakesOnlyForPod
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN

from homelab_api import names
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.timetable_record import ScheduledTask, TimetableRecord

OWNER = {"killIfCommands": ["steam"]}
EVICTION = "/api/v1/namespaces/lab/pods/app/eviction"


def with_owner():
    history = HistoryBuilder().put("group", "pool", by="", spec={"adoptRunningMachines": False})
    return history.put("slot", "m", by="", spec=OWNER)


def comes_up(history):
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    return history.power("up").put("node", "node-m", by="", status=ready)


def press_button(history):
    return comes_up(history.command("on", "hand"))


def startup(history, claim="c", **spec):
    job = f"{claim}-startup"
    return history.claim(claim, committed=True, **spec).job(job, "startup", owner=claim).unsuspend(job)


def boot(history, claim="c", **spec):
    return use(comes_up(startup(history, claim, **spec).command("on", f"{claim}-startup")), claim)


def use(history, claim="c"):
    return history.claim(claim, "ready", committed=True)


def release(history, reason="ScheduleEnded", by=MANAGER):
    history.put("claim", "c", by=by, annotations={names.ANNOTATION_END_REASON: reason})
    return history.put("claim", "c", by=by, deletionTimestamp=timestamp_after(0))


def unclaim(history):
    return release(history, "DeletedByHand", by="")


def fail(history, reason="ReadinessGateTimeout"):
    return history.put("claim", "c", status={"phase": "failed", "reason": reason})


def shut_down(history, job="m-shutdown-1"):
    return history.job(job, "shutdown").unsuspend(job).command("off", job).power("off")


def reclaim_for_owner(history):
    return history.put("reclaim", "m", spec={"slotRef": {"name": "m"}, "source": "PowerButton"})


def freeze(history, seconds):
    return history.put("group", "pool", by="", annotations={Freeze.annotation: timestamp_after(seconds)})


def in_power_test(history):
    return history.put("slot", "m", by="", annotations={PowerTest.annotation: f'{{"until":"{timestamp_after(600)}"}}'})


def in_window(**spec):
    return HistoryBuilder().schedule(ALWAYS_OPEN, **spec)


def with_pod(history, **metadata):
    return history.put("pod", "app", by="", spec={"nodeName": "node-m"}, **metadata).wait(10)


def adopting():
    return HistoryBuilder().put("group", "pool", by="", spec={}).put("slot", "m", by="", spec=OWNER)


def detects(monitor, history, **options):
    found = history.check_with(monitor, **options)
    assert all(line.startswith(f"{monitor.guarantee}: ") for line in found)
    return bool(found)


def cases(violations, valid):
    """Parametrize a test with a history and whether it is a violation."""
    params = [
        pytest.param(history, histories is violations, id=name)
        for histories in (violations, valid)
        for name, history in histories.items()
    ]
    return pytest.mark.parametrize(("history", "is_violation"), params)


def with_check(history):
    return history.put("slot", "m", by="", spec={"activityCheck": {}})


@cases(
    violations={
        "no claim": shut_down(press_button(with_owner())),
        "operator powered it on": shut_down(release(boot(with_owner()))),
        "user deletes the claim": shut_down(unclaim(boot(with_owner()))),
        "owner returns it": shut_down(reclaim_for_owner(press_button(with_owner())).delete("reclaim", "m", by="")),
        "schedule with the owner is deleted": shut_down(
            reclaim_for_owner(press_button(in_window(**OWNER))).delete("reclaim", "m").delete("schedule", "hours")
        ),
        "off that the operator wrote": shut_down(press_button(with_owner()).store(by=MANAGER, off={})),
    },
    valid={
        "no owner": shut_down(press_button(HistoryBuilder())),
        "activity check": shut_down(press_button(with_check(with_owner()))),
        "off": shut_down(press_button(with_owner()).store(off={})),
        "power test": shut_down(in_power_test(press_button(with_owner()))),
        "kill switch": shut_down(press_button(in_window(killSwitch=True, **OWNER))),
    },
)
def test_power_off_under_owner_is_detected(history, is_violation):
    assert detects(NoPowerOffUnderOwner, history) == is_violation


@cases(
    violations={
        "claim expires in a window": boot(shut_down(release(boot(in_window()), "Expired")), "next"),
        "startup fails": boot(shut_down(fail(comes_up(startup(in_window())))), "next"),
        "claim without an end is lost": boot(
            shut_down(fail(boot(HistoryBuilder(), call="Manual"), "MachineGone")), "next"
        ),
    },
    valid={
        "user deletes the claim": boot(shut_down(unclaim(boot(in_window()))), "next"),
        "window only allows claims": boot(shut_down(release(boot(in_window(mode="OnDemand")))), "next"),
        "window opens afterwards": boot(shut_down(release(boot(HistoryBuilder()))).schedule(ALWAYS_OPEN), "next"),
    },
)
def test_power_cycle_of_requested_machine_is_detected(history, is_violation):
    assert detects(NoPowerCycleWhileRequested, history) == is_violation


@cases(
    violations={
        "startup for an expired claim": startup(HistoryBuilder(), call="Manual", expiresAt=timestamp_after(3)),
        "startup after unclaim": startup(HistoryBuilder().store(on={}).store(), call="Script"),
        "startup while kept off": startup(HistoryBuilder().store(off={})),
        "startup in the off phase of a power test": startup(in_power_test(HistoryBuilder())),
        "shutdown under a script": shut_down(release(boot(HistoryBuilder()).store(scripts={"a": {}}))),
        "startup after the window": startup(HistoryBuilder().schedule(ALWAYS_CLOSED), call="Schedule"),
        "startup under the kill switch": startup(in_window(killSwitch=True)),
        "startup for a deleted claim": unclaim(HistoryBuilder().claim("c"))
        .job("j", "startup", owner="c")
        .unsuspend("j"),
        "startup in a freeze": startup(freeze(HistoryBuilder(), 100)),
        "claim ends while the pod starts": release(startup(HistoryBuilder())).wait(10).command("on", "c-startup"),
        "shutdown in a window": shut_down(release(boot(in_window()))),
        "window opens long before the unsuspend": release(boot(HistoryBuilder()))
        .job("j", "shutdown")
        .schedule(ALWAYS_OPEN)
        .wait(10)
        .unsuspend("j"),
    },
    valid={
        "startup before the expiry": startup(HistoryBuilder(), call="Manual", expiresAt=timestamp_after(100)),
        "claim ends just before the command": release(startup(HistoryBuilder()).wait(10)).command("on", "c-startup"),
        "startup for a user outside the window": startup(HistoryBuilder().schedule(ALWAYS_CLOSED).store(on={})),
        "startup after a freeze": startup(freeze(HistoryBuilder(), 1)),
        "delete races with the unsuspend": unclaim(
            HistoryBuilder().claim("c").job("j", "startup", owner="c")
        ).unsuspend("j"),
        "shutdown after a user's delete in a window": shut_down(unclaim(boot(in_window()))),
    },
)
def test_job_whose_reason_has_ended_is_detected(history, is_violation):
    assert detects(NoCommandWithoutReason, history) == is_violation


def shutdown_due(**record):
    return release(boot(HistoryBuilder().put("slot", "x", by="").store(**record))).job("j", "shutdown")


@cases(
    violations={
        "script renews": shutdown_due(scripts={"a": {"until": timestamp_after(60)}})
        .store(scripts={"a": {"until": timestamp_after(90)}})
        .unsuspend("j"),
        "label changes": shutdown_due(on={}).put("slot", "m", by="", labels={}).unsuspend("j"),
        "other slot is claimed": shutdown_due(on={})
        .put("slot", "x", by="", annotations={StoredRequests.annotation: '{"on":{}}'})
        .unsuspend("j"),
    },
    valid={"user claims": shutdown_due().store(on={}).unsuspend("j")},
)
def test_only_changed_request_of_same_slot_can_race_with_unsuspend(history, is_violation):
    assert detects(NoCommandWithoutReason, history, single_threaded=False) == is_violation
    assert detects(NoCommandWithoutReason, history)


def with_second_pod(*, owner="web", is_cordoned=True):
    history = with_pod(
        boot(HistoryBuilder()), ownerReferences=[{"kind": "ReplicaSet", "uid": "web", "controller": True}]
    )
    history.put("node", "node-m", spec={"unschedulable": is_cordoned}).send("POST", EVICTION, b"{}").wait(1)
    owners = [{"kind": "ReplicaSet", "uid": owner, "controller": True}]
    return history.put("pod", "second", by="", spec={"nodeName": "node-m"}, ownerReferences=owners).wait(10)


@cases(
    violations={
        "replacement before the cordon": shut_down(with_second_pod(is_cordoned=False)),
        "other workload after the cordon": shut_down(with_second_pod(owner="other")),
        "no eviction": shut_down(with_pod(boot(HistoryBuilder()))),
        "eviction afterwards": shut_down(with_pod(boot(HistoryBuilder()))).send("POST", EVICTION, b"{}"),
        "eviction as a dry run": shut_down(with_pod(boot(HistoryBuilder())).send("POST", EVICTION, b'{"dryRun":[]}')),
    },
    valid={
        "replacement after the cordon": shut_down(with_second_pod()),
        "eviction was rejected": shut_down(with_pod(boot(HistoryBuilder())).send("POST", EVICTION, b"{}")),
        "pod is terminating": shut_down(with_pod(boot(HistoryBuilder()), deletionTimestamp=timestamp_after(0))),
        "DaemonSet pod": shut_down(with_pod(boot(HistoryBuilder()), ownerReferences=[{"kind": "DaemonSet"}])),
        "kubelet is not running": shut_down(with_pod(boot(HistoryBuilder())).power("booting")),
    },
)
def test_pod_powered_off_without_eviction_is_detected(history, is_violation):
    assert detects(NoPodPoweredOffUnevicted, history) == is_violation


def booted_for(call, seconds=0):
    history = startup(with_owner(), call=call).claim("c", "booting", committed=True)
    return release(use(comes_up(history.command("on", "c-startup").wait(seconds))))


def reclaimed_once():
    return reclaim_for_owner(press_button(with_owner())).delete("reclaim", "m")


@cases(
    violations={
        "operator powered it on": reclaim_for_owner(booted_for("Schedule")),
        "slow boot": reclaim_for_owner(booted_for("Schedule", 600)),
        "pool adopts machines": reclaim_for_owner(comes_up(adopting())),
        "adopted": reclaim_for_owner(release(comes_up(adopting()).claim("c", call="Adopt"))),
        "second reclaim": reclaim_for_owner(reclaimed_once()),
    },
    valid={
        "owner powered it on": reclaim_for_owner(press_button(with_owner())),
        "wake": reclaim_for_owner(booted_for("Wake")),
        "boot is seen after its window": reclaim_for_owner(booted_for("Schedule", 900)),
        "next boot": reclaim_for_owner(press_button(reclaimed_once().power("off"))),
        "slot was used before": reclaim_for_owner(press_button(shut_down(release(boot(adopting()))))),
    },
)
def test_reclaim_without_outside_boot_is_detected(history, is_violation):
    assert detects(NoReclaimWithoutPowerButton, history) == is_violation


def ups(history, state):
    return history.put("group", "pool", spec={"ups": {}}, status={"ups": {"state": state}})


def shed(history):
    return release(ups(history, "Shedding"), "UpsShed")


@cases(
    violations={
        "UPS reports it": startup(ups(HistoryBuilder(), "Mains").report_battery()),
        "pool has not resumed": startup(ups(HistoryBuilder(), "Recovering")),
    },
    valid={"mains": startup(ups(HistoryBuilder(), "Mains")), "no UPS": startup(HistoryBuilder().report_battery())},
)
def test_startup_during_power_cut_is_detected(history, is_violation):
    assert detects(NoCommandWithoutReason, history) == is_violation


@cases(
    violations={
        "only on battery": release(ups(boot(HistoryBuilder()), "OnBattery"), "UpsShed"),
        "reclaimed": shed(boot(HistoryBuilder()).put("reclaim", "m", by="", spec={"slotRef": {"name": "m"}})),
        "frozen": shed(boot(HistoryBuilder()).put("group", "pool", by="", annotations={Freeze.annotation: "{}"})),
    },
    valid={"shed": shed(boot(HistoryBuilder()))},
)
def test_forbidden_shedding_is_detected(history, is_violation):
    assert detects(ShedsOnlyWhatItMay, history) == is_violation


@cases(
    violations={
        "claim": ups(HistoryBuilder(), "Shedding").claim("c"),
        "shutdown": shut_down(ups(shed(boot(HistoryBuilder())), "Recovering")),
        "shutdown for a user": shut_down(ups(unclaim(boot(HistoryBuilder())), "Recovering")),
    },
    valid={
        "claim on battery": ups(HistoryBuilder(), "OnBattery").claim("c"),
    },
)
def test_claim_or_shutdown_before_resume_is_detected(history, is_violation):
    assert detects(NoClaimOrShutdownBeforeResume, history) == is_violation


def listing(history, *sources, claim="c"):
    return history.put("claim", claim, status={"requests": [{"source": source} for source in sources]})


def resumed(**spec):
    return ups(shed(boot(HistoryBuilder(), **spec)), "Mains")


@cases(
    violations={
        "on": resumed(call="Manual"),
        "adoption": resumed(call="Adopt"),
        "new claim without on": resumed(call="Manual").claim("d", call="Schedule"),
        "new claim without the adoption": resumed(call="Adopt").claim("d", call="Schedule"),
        "operator removes the request": resumed(call="Manual").store(by=MANAGER),
    },
    valid={
        "new claim": listing(resumed(call="Manual").claim("d", call="Schedule"), "Manual", "Schedule", claim="d"),
        "new claim for the adoption": resumed(call="Adopt").claim("d", call="Adopt"),
        "expired": resumed(call="Manual", expiresAt=timestamp_after(30)).wait(30),
        "kept off": resumed(call="Adopt").store(off={}, adopted=True),
        "unclaimed": resumed(call="Adopt").store(),
        "source asks again": resumed(call="Schedule"),
    },
)
def test_shed_machine_without_new_claim_is_detected(history, is_violation):
    assert detects(ShedMachinesReturn, history) == is_violation


def requested(**record):
    return boot(HistoryBuilder().store(**(record or {"on": {}})))


@cases(
    violations={
        "released under on": release(requested()),
        "released under a script": release(requested(scripts={"a": {"until": timestamp_after(300)}})),
        "released under an applied claim": release(boot(HistoryBuilder(), call="Manual")),
        "released for an off that the operator wrote": release(requested().store(by=MANAGER, on={}, off={})),
        "on is removed": requested().store(by=MANAGER),
        "on is removed after a failed claim": fail(requested()).store(by=MANAGER),
        "on is shortened": requested().store(by=MANAGER, on={"until": timestamp_after(300)}),
        "off is removed": HistoryBuilder().store(off={}).store(by=MANAGER),
    },
    valid={
        "unclaimed": release(requested().store()),
        "expired": release(requested(on={"until": timestamp_after(30)}).wait(30).store(by=MANAGER)),
        "script is overruled by off": release(requested(scripts={"a": {}}, off={})),
        "power test": release(in_power_test(requested())),
        "shed": shed(requested()),
        "user deletes the claim": unclaim(requested()).store(by=MANAGER),
        "reclaimed": reclaim_for_owner(requested()).store(by=MANAGER),
    },
)
def test_lost_request_of_user_is_detected(history, is_violation):
    assert detects(UserRequestsKept, history) == is_violation


@cases(
    violations={
        "script renews": release(
            requested(scripts={"a": {"until": timestamp_after(60)}}).store(
                scripts={"a": {"until": timestamp_after(90)}}
            )
        ),
        "second request is new": release(requested().store(on={}, scripts={"a": {}})),
    },
    valid={
        "user claims": release(boot(HistoryBuilder()).store(on={})),
        "off is undone": release(requested(scripts={"a": {}}, off={}).store(scripts={"a": {}})),
    },
)
def test_only_new_request_can_race_with_release(history, is_violation):
    assert detects(UserRequestsKept, history, single_threaded=False) == is_violation
    assert detects(UserRequestsKept, history)


def operators_claim(history, call="Maintenance"):
    return history.put(
        "claim",
        "c",
        spec={"slotRef": {"name": "m"}, "request": {"call": call}},
        annotations={names.ANNOTATION_CREATE_ID: "1"},
        creationTimestamp=timestamp_after(len(history.entries)),
    )


def without_schedule():
    return operators_claim(in_window(), "Schedule").delete("schedule", "hours", by="")


def without_pod():
    return run_pod(HistoryBuilder().put("node", "node-m", by="")).delete("pod", "app", by="")


def run_pod(history, **metadata):
    return history.put("pod", "app", by="", spec={"nodeName": "node-m"}, **metadata)


def connected(client="192.0.2.20", port=445, ended_for=0):
    history = HistoryBuilder()
    history.put("slot", "m", by="", spec={"wakeOnConnection": {"ports": [445], "ignoreClients": ["192.0.2.8/30"]}})
    history.connections += [(history.now, {(client, port)}), (history.wait(1).now, set())]
    return operators_claim(history.wait(ended_for).put("group", "pool", by="").wait(20), "Connection")


def with_task(schedule):
    record = TimetableRecord("UTC", (ScheduledTask("backup", schedule),))
    return operators_claim(HistoryBuilder().put("slot", "m", annotations=record.to_annotation()), "Timetable")


@cases(
    violations={
        **{
            f"no evidence for {source}": listing(operators_claim(HistoryBuilder()), "Maintenance", source)
            for source in sorted(set(Call) - {Call.MAINTENANCE})
        },
        "user's claim listed as maintenance": listing(
            operators_claim(HistoryBuilder().store(on={}), "Manual"), "Maintenance"
        ),
        "on that the operator wrote": operators_claim(HistoryBuilder().store(by=MANAGER, on={}), "Manual"),
        "pod ended before the claim": operators_claim(without_pod().wait(20), "WakeOnDemand"),
        "connection from the internet": connected("11.0.0.1"),
        "connection from an ignored client": connected("192.0.2.9"),
        "connection to another port": connected(port=80),
        "connection long ago": connected(ended_for=1400),
        "task much later": with_task("18 9 * * *"),
        "task long ago": with_task("49 8 * * *"),
        "frequent task": with_task("5 * * * *"),
        "on is missing": operators_claim(HistoryBuilder()).store(on={}).wait(130),
        "window is missing": operators_claim(in_window()).wait(130),
        "deleted schedule is dropped late": without_schedule().wait(130).delete("claim", "c"),
    },
    valid={
        "shared with a user": listing(operators_claim(HistoryBuilder()).store(on={}), "Manual").wait(130),
        "task soon": with_task("17 9 * * *"),
        "task just now": with_task("55 8 * * *").wait(130),
        "connection": connected(ended_for=600).wait(130),
        "idle timeout": operators_claim(without_pod(), "WakeOnDemand").wait(130),
        "deleted schedule is dropped in time": without_schedule().wait(60).delete("claim", "c").wait(130),
        "window after a user's deletion": operators_claim(
            in_window()
            .claim("old", "failed")
            .put("claim", "old", by="", deletionTimestamp=timestamp_after(0))
            .store(on={}),
            "Manual",
        ).wait(130),
        "frozen": freeze(without_schedule(), 600).wait(130),
        "operator was not running": without_schedule().wait(130).delete("claim", "c", by="manager-b/4"),
    },
)
def test_wrong_list_of_requests_is_detected(history, is_violation):
    assert detects(ListedRequestsExist, history) == is_violation


def on_demand(call):
    return boot(in_window(mode="OnDemand"), call=call)


@cases(
    violations={
        "window as the reason": release(on_demand("WakeOnDemand")),
        "no user has deleted a claim": release(on_demand("Manual"), "DeletedByHand"),
        "no keep-off": release(on_demand("WakeOnDemand"), "KeptOff"),
        "autoscaler's request has no expiry": release(on_demand("IncreaseSize"), "Expired"),
        "still adopted": release(on_demand("Adopt").store(adopted=True), "Unclaimed"),
    },
    valid={
        "idle": release(on_demand("WakeOnDemand"), "Idle"),
        "dependent is off": release(on_demand("Dependency"), "Expired"),
        "adoption has ended": release(on_demand("Adopt"), "Unclaimed"),
    },
)
def test_release_in_on_demand_window_without_ended_request_is_detected(history, is_violation):
    assert detects(ClaimKeptDuringWindow, history) == is_violation


def take_back(history):
    spec = {"slotRef": {"name": "m"}, "request": {"call": "Schedule"}}
    return history.put("claim", "d", spec=spec, annotations={names.ANNOTATION_REPLACES: "uid-c"})


@cases(
    violations={
        "first claim is live": take_back(boot(HistoryBuilder())),
        "no take-back": release(boot(HistoryBuilder())).claim("d"),
    },
    valid={
        "take-back": take_back(release(boot(HistoryBuilder()))),
        "first claim has failed": fail(boot(HistoryBuilder())).claim("d"),
        "applied by a user": boot(HistoryBuilder()).claim("d", call="Manual", by=""),
    },
)
def test_second_claim_is_detected(history, is_violation):
    assert detects(OneClaimAtATime, history) == is_violation


def with_wake_on_lan():
    return HistoryBuilder().put(
        "slot", "m", by="", spec={"power": {"startup": {"wakeOnLan": {"mac": "52:54:00:00:02:31"}}}}
    )


def claimed():
    return boot(with_wake_on_lan()).succeed("c-startup").power("off")


def wake_job(history, name="m-wake"):
    return history.job(name, names.JOB_TYPE_WAKE).unsuspend(name)


@cases(
    violations={
        "released": wake_job(release(claimed())),
        "startup Job runs": wake_job(boot(with_wake_on_lan())),
        "startup is not harmless": wake_job(boot(HistoryBuilder()).succeed("c-startup")),
        "second wake Job": wake_job(wake_job(claimed()), "other"),
        "reclaimed": wake_job(reclaim_for_owner(claimed())),
        "frozen": wake_job(freeze(claimed(), 600)),
        "on battery": wake_job(ups(claimed(), "OnBattery")),
        "kept off": wake_job(claimed().store(off={})),
        "power cycle": wake_job(claimed()).command("off", "m-wake"),
    },
    valid={"repeated": wake_job(wake_job(claimed()).command("on", "m-wake").delete("job", "m-wake"))},
)
def test_forbidden_wake_job_is_detected(history, is_violation):
    assert detects(WakesOnlyWhileClaimed, history) == is_violation


@cases(
    violations={
        "pool status changes": wake_job(ups(claimed().store(off={}).wait(10), "Mains")),
        "user changes the slot": wake_job(release(claimed()).wait(10).store()),
    },
    valid={
        "user keeps it off": wake_job(claimed().store(off={})),
        "power fails": wake_job(ups(claimed(), "OnBattery")),
    },
)
def test_only_new_objection_can_race_with_wake_job(history, is_violation):
    assert detects(WakesOnlyWhileClaimed, history, single_threaded=False) == is_violation


def running_jobs(*types):
    history = HistoryBuilder()
    for number, kind in enumerate(types):
        history.job(str(number), kind).unsuspend(str(number))
    return history


def wakes_again(history):
    return boot(history).command("off", "hand").command("on", "c-startup")


@cases(
    violations={
        "wake beside a shutdown": running_jobs("shutdown", names.JOB_TYPE_WAKE),
        "probe beside a startup": running_jobs("startup", names.JOB_TYPE_PROBE),
        "two wakes beside a probe": running_jobs(names.JOB_TYPE_PROBE, names.JOB_TYPE_WAKE, names.JOB_TYPE_WAKE),
        "other startup is repeated": wakes_again(HistoryBuilder()),
    },
    valid={
        "wake beside a probe": running_jobs(names.JOB_TYPE_PROBE, names.JOB_TYPE_WAKE),
        "harmless startup is repeated": wakes_again(with_wake_on_lan()),
    },
)
def test_second_operation_other_than_harmless_startup_is_detected(history, is_violation):
    assert detects(OneOperationAtATime, history) == is_violation


def woken():
    return boot(HistoryBuilder(), call="WakeOnDemand").put("claim", "c", status={"nodeName": "node-m"})


@cases(
    violations={
        "released": release(run_pod(woken()), "Idle"),
        "evicted": run_pod(release(woken(), "Idle")).delete("pod", "app"),
    },
    valid={
        "pod can move": release(run_pod(woken(), ownerReferences=[{"kind": "ReplicaSet"}]), "Idle"),
        "shed": ups(run_pod(release(woken(), "Idle")), "Shedding").delete("pod", "app"),
    },
)
def test_idle_release_of_needed_machine_is_detected(history, is_violation):
    assert detects(IdleReleaseSparesNeededPods, history) == is_violation


def with_follower():
    spec = {"replicas": 2, "selector": {"matchLabels": {"a": "b"}}}
    history = woken().put("app", "sonarr", by="", spec=spec, annotations={names.ANNOTATION_FOLLOWS_MACHINE: "m"})
    return run_pod(history, labels={"a": "b"}).job("s", "shutdown")


def stop_follower(history, count):
    annotations = {names.ANNOTATION_FOLLOWS_MACHINE: "m", names.ANNOTATION_STOPPED_REPLICAS: count}
    return history.put("app", "sonarr", spec={"replicas": 0}, annotations=annotations)


@cases(
    violations={
        "pod remains": stop_follower(with_follower(), "2").unsuspend("s"),
        "wrong count": stop_follower(with_follower(), "1"),
    },
    valid={"pod is gone": stop_follower(with_follower(), "2").delete("pod", "app").unsuspend("s")},
)
def test_power_off_under_a_following_app_and_a_lost_count_are_detected(history, is_violation):
    assert detects(AppsStopFirst, history) == is_violation


def wake_for(pods, hostname=None):
    history = HistoryBuilder().put("group", "pool", by="", spec={"wakeOnDemand": {"pods": pods}})
    history.put("pod", "app", by="", spec={"nodeSelector": {"kubernetes.io/hostname": hostname}})
    return history.claim("c", call="WakeOnDemand")


@cases(
    violations={"other machine": wake_for("All", "node-x"), "not pinned": wake_for("Pinned")},
    valid={"any machine": wake_for("All"), "pinned": wake_for("Pinned", "node-m")},
)
def test_wake_without_pod_is_detected(history, is_violation):
    assert detects(WakesOnlyForPod, history) == is_violation


def in_maintenance():
    history = HistoryBuilder().put("group", "pool", by="", spec={"maintenance": {"afterOff": "1m"}})
    return boot(history.put("slot", "x", by="", labels={names.LABEL_GROUP: "pool"}), call="Maintenance")


def wake(history, slot):
    return history.claim("next", call="Maintenance", slotRef={"name": slot})


@cases(
    violations={
        "two machines": wake(in_maintenance(), "x"),
        "too soon": wake(release(in_maintenance(), "Expired").delete("claim", "c"), "m"),
    },
    valid={
        "shared with a user": wake(
            in_maintenance().put("claim", "c", status={"requests": [{"source": "Manual"}]}), "x"
        ),
        "due again": wake(release(in_maintenance(), "Expired").delete("claim", "c").wait(60), "m"),
    },
)
def test_maintenance_wake_out_of_turn_is_detected(history, is_violation):
    assert detects(MaintenanceTakesTurns, history) == is_violation


def new_boot_id(history):
    return history.put("node", "node-m", by="", status={"nodeInfo": {"bootID": "new"}})


def manual_boot(history=None, **pool):
    return new_boot_id(press_button((history or HistoryBuilder()).put("group", "pool", by="", spec=pool)))


def set_off(history, **fields):
    return history.store(off={"setAt": timestamp_after(len(history.entries)), **fields})


@cases(
    violations={
        "during keepFor": shut_down(manual_boot(manualPowerOn={"keepFor": "2m"}).wait(30)),
        "during the default keepFor": shut_down(manual_boot().wait(700)),
        "earlier off": shut_down(manual_boot(set_off(HistoryBuilder()).wait(10))),
        "check after the operator's boot": shut_down(release(new_boot_id(boot(with_check(HistoryBuilder()))))),
    },
    valid={
        "after keepFor": shut_down(manual_boot(manualPowerOn={"keepFor": "2m"}).wait(120)),
        "check after the idle timeout": shut_down(manual_boot(with_check(HistoryBuilder())).wait(600)),
        "rebooted": shut_down(manual_boot().power("booting").power("up")),
        "later off": shut_down(set_off(manual_boot())),
        "no check after the operator's boot": shut_down(release(new_boot_id(boot(HistoryBuilder())))),
    },
)
def test_shutdown_soon_after_a_boot_is_detected(history, is_violation):
    assert detects(KeptOnAfterBoot, history) == is_violation


def without_heartbeat(history, seconds=30):
    unknown = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
    return boot(history).put("node", "node-m", by="", status=unknown).wait(seconds)


def as_host():
    return with_check(HistoryBuilder()).put("slot", "x", by="", spec={"dependsOn": ["m"]})


@cases(
    violations={
        "no heartbeat": shut_down(without_heartbeat(HistoryBuilder(), 800)),
        "off": shut_down(set_off(without_heartbeat(HistoryBuilder()))),
        "failed boot": shut_down(fail(startup(HistoryBuilder()).power("booting").wait(400))),
        "rebooting under a Ready Node": shut_down(boot(HistoryBuilder()).power("booting").wait(20)),
        "unplugged under a Ready Node": shut_down(boot(HistoryBuilder()).unplug(100).wait(20)),
        "check before a boot window": shut_down(without_heartbeat(with_check(HistoryBuilder()))),
        "check of an owner's machine": shut_down(without_heartbeat(with_check(with_owner()), 800)),
        "owner's machine in a power cut": shut_down(shed(without_heartbeat(with_owner()))),
        "host in a power cut": shut_down(shed(without_heartbeat(as_host()))),
        "failed probe": shut_down(HistoryBuilder().probe(responds=False)),
        "old probe": shut_down(HistoryBuilder().probe(responds=True).wait(20)),
    },
    valid={
        "Ready": shut_down(boot(HistoryBuilder())),
        "reboot has just begun": shut_down(boot(HistoryBuilder()).power("booting").wait(10)),
        "forced": shut_down(set_off(without_heartbeat(with_owner()), forcedAt=timestamp_after(40))),
        "power cut": shut_down(shed(without_heartbeat(HistoryBuilder()))),
        "check after a boot window": shut_down(without_heartbeat(with_check(HistoryBuilder()), 800)),
        "probe": shut_down(HistoryBuilder().probe(responds=True)),
    },
)
def test_shutdown_of_silent_machine_is_detected(history, is_violation):
    assert detects(NoShutdownWhileSilent, history) == is_violation
