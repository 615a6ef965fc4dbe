"""A standalone machine is woken for its own scheduled tasks, and a task that it misses is reported once.

The clock starts at 09:00 UTC. The boot window is 12m10s.
"""

from datetime import timedelta

import pytest
from harness import gitops
from virtual.activity import Counters
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.people import notifications
from virtual.ups import LOW_BATTERY, UPS_SPEC

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.doctor.timetable import check_timetables
from homelab_autoscaler.power.timetable import Task, Timetable
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.timetable_record import TimetableRecord

pytestmark = [pytest.mark.faults, pytest.mark.slow]
exhaustive = pytest.mark.exhaustive

BACKUP = Task("backup", "40 9 * * *")


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group(wakeOnDemand={"idleTimeout": "5m"})
        yield cluster


def set_tasks(cluster, *tasks, **fields):
    cluster.scripts.timetables["m"] = Timetable(tasks=tasks, **fields)


def stored_names(cluster):
    return [task.name for task in TimetableRecord.read(cluster.slot()).tasks]


def wait_until_off(cluster):
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", 1800, step=10)


def add_sleeping_nas(cluster, *tasks, slot=None, **fields):
    """Add a running machine, which reports these tasks and is powered off at about 09:06."""
    set_tasks(cluster, *tasks, **fields)
    cluster.add_standalone_machine(slot=slot, on=True)
    cluster.run(90)
    wait_until_off(cluster)


def powers_at(cluster, *times):
    powers = []
    for time in times:
        cluster.advance_to(time)
        powers.append(cluster.power())
    return powers


def missed(cluster):
    return [event.message for event in cluster.reported if event.reason == "TaskMissed"]


def doctor(cluster):
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
    return list(check_timetables(state))


def test_machine_is_on_from_a_boot_window_before_its_task_until_an_idle_timeout_after(cluster):
    cluster.scripts.counters["m"] = Counters()
    add_sleeping_nas(cluster, Task("backup", "40 10 * * *"), Task("poll", "*/5 * * * *"), time_zone="Europe/Berlin")
    cluster.restart()
    explained = run_cli(cluster, "explain m")
    assert "Next: backup at " in explained
    assert "It requests the machine from " in explained
    assert "Too frequent: poll (*/5 * * * *)" in explained
    assert '"ignore-task backup"' in explained
    assert powers_at(cluster, "09:27", "09:29", "09:45", "09:46") == ["off", "up", "up", "off"]
    assert "by a scheduled task (backup)" in run_cli(cluster, "explain m")
    assert (cluster.commands(), notifications(cluster)) == (["off", "on", "off"], [])


@exhaustive
def test_pool_without_wake_on_demand_has_the_default_idle_timeout(cluster):
    cluster.apply_group(wakeOnDemand=None)
    add_sleeping_nas(cluster, BACKUP)
    assert powers_at(cluster, "09:40", "09:50", "09:51") == ["up", "up", "off"]


@exhaustive
def test_running_task_keeps_the_machine_on_after_its_request(cluster):
    add_sleeping_nas(cluster, BACKUP)
    cluster.advance_to("09:40")
    cluster.scripts.use["m"].program = "the task backup is running"
    assert powers_at(cluster, "10:15") == ["up"]
    cluster.scripts.use["m"].program = ""
    wait_until_off(cluster)
    assert cluster.commands() == ["off", "on", "off"]


@exhaustive
def test_machine_is_not_powered_off_just_before_its_wake(cluster):
    set_tasks(cluster, Task("backup", "22 9 * * *"))
    cluster.add_standalone_machine(on=True)
    assert powers_at(cluster, "09:27") == ["up"]
    wait_until_off(cluster)
    assert cluster.commands() == ["off"]


@exhaustive
def test_overlapping_tasks_share_one_boot(cluster):
    add_sleeping_nas(cluster, BACKUP, Task("scrub", "0 10 * * 3"), Task("other-day", "20 10 * * 4"))
    assert powers_at(cluster, "10:05", "10:06", "10:20") == ["up", "off", "off"]
    assert cluster.commands() == ["off", "on", "off"]


@exhaustive
def test_task_that_shuts_the_machine_down_does_not_wake_it_again(cluster):
    add_sleeping_nas(cluster, BACKUP)
    cluster.advance_to("09:40")
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("off", "cron"))
    assert powers_at(cluster, "09:44", "10:00") == ["off", "off"]
    assert notifications(cluster) == []


@exhaustive
@pytest.mark.parametrize("uses_driver", [False, True], ids=["script", "driver"])
def test_task_that_only_the_check_of_the_shutdown_job_sees_is_served(cluster, uses_driver):
    cluster.add_standalone_machine(slot=redfish_slot_spec("m") if uses_driver else None, on=True)
    cluster.until("the Job", lambda: any("shutdown" in job.name for job in cluster.jobs()), step=0.5)
    assert stored_names(cluster) == []
    set_tasks(cluster, BACKUP)
    assert powers_at(cluster, "09:20", "09:40") == ["off", "up"]


@exhaustive
def test_task_is_learned_and_forgotten_on_a_machine_that_is_never_powered_off(cluster):
    cluster.add_standalone_machine(slot={"shutdownPodSpec": None}, on=True)
    cluster.advance_to("09:20")
    set_tasks(cluster, BACKUP)
    cluster.until("it is stored", lambda: stored_names(cluster) == ["backup"], 3600, step=60)
    set_tasks(cluster)
    cluster.until("it is removed", lambda: not stored_names(cluster), 3700, step=60)


@exhaustive
def test_failed_check_removes_no_task_and_an_unchanged_timetable_is_not_written(cluster):
    set_tasks(cluster, Task("backup", "0 3 * * *"))
    cluster.scripts.use["m"].login = "alice is logged in"
    cluster.add_standalone_machine(on=True)
    cluster.advance_to("09:05")
    before, start = cluster.slot().metadata.annotations[TimetableRecord.annotation], cluster.clock.now()
    cluster.advance_to("09:20")
    cluster.scripts.use["m"].is_connected = False
    cluster.advance_to("09:35")
    assert "ActivityUnknown" in run_cli(cluster, "explain m")
    assert cluster.slot().metadata.annotations[TimetableRecord.annotation] == before
    assert not [write for write in cluster.writes() if write.time > start and "configmaps" in repr(write)]


@exhaustive
def test_tasks_end_with_the_installed_check(cluster):
    add_sleeping_nas(cluster, BACKUP)
    cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"spec": {"activityCheck": {"ssh": {"command": "own"}}}}))
    assert powers_at(cluster, "09:40") == ["off"]
    assert TimetableRecord.annotation not in cluster.slot().metadata.annotations


@exhaustive
@pytest.mark.parametrize("is_pruned", [False, True], ids=["replaced", "pruned"])
def test_slot_that_is_created_again_keeps_its_tasks(cluster, is_pruned):
    add_sleeping_nas(cluster, BACKUP)
    slot = cluster.slot()
    if is_pruned:
        gitops.prune(cluster.client, slot)
        cluster.until("it is gone", lambda: gitops.is_gone(cluster.client, slot))
    (gitops.create if is_pruned else gitops.replace)(cluster.client, slot)
    assert powers_at(cluster, "09:27", "09:40") == ["off", "up"]
    assert missed(cluster) == []


@exhaustive
def test_task_that_has_run_is_not_reported_when_its_slot_is_replaced(cluster):
    add_sleeping_nas(cluster, BACKUP)
    assert powers_at(cluster, "09:40", "09:50") == ["up", "off"]
    gitops.replace(cluster.client, cluster.slot())
    cluster.run(120)
    assert (stored_names(cluster), missed(cluster)) == (["backup"], [])


def cut_power(cluster):
    cluster.apply_group(ups=UPS_SPEC)
    cluster.ups.report(LOW_BATTERY)


def close_window(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "18:00", "to": "20:00"}]}, mode="Always")


@pytest.mark.parametrize(
    ("prevent", "cause"),
    [
        pytest.param(lambda cluster: run_cli(cluster, "off m"), "the machine is set to off", id="off"),
        pytest.param(close_window, 'schedule "hours"', id="window", marks=exhaustive),
        pytest.param(lambda c: run_cli(c, "freeze pool --for 2h"), "pool is frozen", id="freeze", marks=exhaustive),
        pytest.param(cut_power, "in a power cut", id="power cut", marks=exhaustive),
    ],
)
def test_missed_task_is_announced_and_then_reported_once_with_its_cause(cluster, prevent, cause):
    add_sleeping_nas(cluster, BACKUP)
    prevent(cluster)
    cluster.advance_to("09:20")
    assert cause in run_cli(cluster, "explain m").partition("It will not wake the machine, because")[2].splitlines()[0]
    cluster.advance_to("09:41")
    cluster.restart()
    cluster.advance_to("09:50")
    (message,) = missed(cluster)
    assert message.startswith("m missed its task backup at 2026-03-04T09:40:00Z. It was off, because ")
    assert cause in message
    assert notifications(cluster).count("TaskMissed") == 1
    assert "Missed: m missed its task backup at " in run_cli(cluster, "explain m")
    assert cluster.commands() == ["off"]


@exhaustive
def test_machine_is_not_woken_for_a_task_that_it_has_already_missed(cluster):
    add_sleeping_nas(cluster, BACKUP)
    run_cli(cluster, "off m")
    cluster.advance_to("09:41")
    run_cli(cluster, "auto m")
    assert powers_at(cluster, "09:44") == ["off"]


@exhaustive
def test_task_is_not_missed_while_use_keeps_the_machine_on_despite_off(cluster):
    set_tasks(cluster, BACKUP)
    cluster.scripts.use["m"].login = "alice is logged in"
    cluster.add_standalone_machine(on=True)
    cluster.run(90)
    run_cli(cluster, "off m")
    cluster.advance_to("09:41")
    cluster.scripts.use["m"].login = ""
    wait_until_off(cluster)
    cluster.run(60)
    assert missed(cluster) == []


@exhaustive
def test_task_after_a_failed_boot_is_reported_as_uncertain(cluster):
    add_sleeping_nas(cluster, BACKUP)
    cluster.make_unbootable("m")
    cluster.advance_to("10:00")
    (message,) = missed(cluster)
    assert "m may have missed its task backup" in message
    assert "its boot had" in message


@exhaustive
@pytest.mark.parametrize("is_booted", [False, True])
def test_last_run_that_passed_without_an_operator_is_reported(cluster, is_booted):
    add_sleeping_nas(cluster, BACKUP)
    cluster.kill_operator()
    cluster.run(timedelta(days=1, hours=1).total_seconds())
    if is_booted:
        cluster.press_power_button()
        cluster.run(120)
    cluster.start()
    cluster.run(120)
    (message,) = missed(cluster)
    assert message.startswith("m may have missed its task backup at 2026-03-05T09:40:00Z")
    assert "the operator was not running" in message


@exhaustive
def test_machine_with_an_old_script_sleeps_and_doctor_names_init(cluster):
    cluster.scripts.timetables["m"] = None
    cluster.add_standalone_machine(on=True)
    assert powers_at(cluster, "09:10") == ["off"]
    (finding,) = doctor(cluster)
    assert finding.status == "WARN"
    assert "`homelab-autoscaler init`" in finding.fix
    set_tasks(cluster, BACKUP)
    run_cli(cluster, "on m --wait")
    cluster.run(60)
    assert [finding.status for finding in doctor(cluster)] == ["PASS"]


@exhaustive
def test_bad_tasks_are_reported_and_hide_no_other(cluster):
    many = [Task(f"copy-{number}", "0 3 * * *") for number in range(400)]
    add_sleeping_nas(cluster, *many, Task("typo", "61 3 * * *"), BACKUP)
    explained = run_cli(cluster, "explain m")
    for problem in ("too many tasks", 'its schedule "61 3 * * *" is invalid'):
        assert problem in explained
        assert any(problem in finding.message and "ignore-task" in finding.fix for finding in doctor(cluster))
        assert any(problem in event.message for event in cluster.reported if event.reason == "TimetableProblem")
    assert powers_at(cluster, "09:40") == ["up"]
