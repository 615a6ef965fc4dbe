"""The history has one row for each boot, and agrees with the machine's ledger. See docs/design/history.md."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.connections import TV, VirtualWatcher
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.history import command_times, history_now, stay_down, stored_history
from virtual.pending_pods import create_pending_pod
from virtual.people import log_in, log_out, press_button, reboot, set_on, shut_down, wait_for_power, wait_for_status

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Node, NodeHistory
from homelab_autoscaler.history.boots import RESTART
from homelab_autoscaler.history.sighting import OUTSIDE
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NOTICE_SECONDS = 90


def rows(cluster):
    """Return who woke the machine, the causes of each stretch and the ending."""
    return [
        (row.woken_by, [stretch.causes for stretch in row.stretches], row.ending)
        for row in stored_history(cluster).boots
    ]


def assert_matches_ledger(cluster):
    boots = stored_history(cluster).boots
    for command, times in (("on", [row.start for row in boots]), ("off", [row.until for row in boots if row.until])):
        for recorded, real in zip(times, command_times(cluster, command), strict=True):
            assert abs(recorded - real).total_seconds() <= NOTICE_SECONDS


def add_node(cluster, **machine):
    cluster.add_machine(**{"boot_seconds": 10, **machine})
    cluster.run(5)


def cycle(cluster, end="auto m"):
    set_on(cluster)
    run_cli(cluster, end)
    wait_for_status(cluster, "Off", 600)
    cluster.run(90)


def test_row_names_the_client_the_use_and_the_idle_time(cluster):
    watcher = VirtualWatcher(cluster)
    cluster.restart()
    watcher.add_sleeping_machine()
    watcher.connect(name="tv.lan", patience=120)
    log_in(cluster)
    cluster.run(1500)
    log_out(cluster)
    wait_for_status(cluster, "Off", 900)
    client = f"a connection (tv.lan at {TV}, port 445)"
    assert rows(cluster) == [(client, [[client], [], ["activity (a desktop session is open)"], []], "NotRequested")]
    assert_matches_ledger(cluster)


def test_load_that_differs_in_each_answer_is_one_cause(cluster):
    cluster.add_standalone_machine(boot_seconds=10)
    set_on(cluster)
    run_cli(cluster, "auto m")
    for rate in (511.5, 879.0, 42.1, 60.0):
        cluster.scripts.use["m"].program = f"the network sends {rate} kB/s (activity.conf: max-sent 10)"
        cluster.run(310)
    assert rows(cluster)[0][1][2:] == [["activity (the network sends more than 10 kB/s)"]]


def test_row_names_the_pod_and_ends_with_the_idle_timeout(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "10m"}, template={"capacity": {"cpu": "4", "memory": "8Gi"}})
    add_node(cluster)
    create_pending_pod(cluster.client, "render")
    cluster.run(300)
    cluster.client.delete(Pod, "render", NAMESPACE, grace_period=0)
    deleted_at = cluster.time.now()
    wait_for_status(cluster, "Off", 1200)
    assert rows(cluster) == [("pod lab/render", [["pod lab/render"], []], "NotRequested")]
    assert abs(stored_history(cluster).boots[0].stretches[-1].start - deleted_at).total_seconds() <= NOTICE_SECONDS
    assert_matches_ledger(cluster)


def test_row_names_the_schedule(cluster):
    add_node(cluster)
    cluster.apply_schedule("mornings")
    wait_for_status(cluster, "On", 600)
    wait_for_status(cluster, "Off", 1800)
    ((woken_by, causes, ending),) = rows(cluster)
    assert (woken_by, causes[0], ending) == ("a schedule (mornings)", ["a schedule (mornings)"], "NotRequested")
    assert_matches_ledger(cluster)


@pytest.mark.parametrize(
    ("command", "ending"), [("auto m", "NotRequested"), ("off m", "Off"), ("off m --force", "Force")]
)
def test_row_says_how_a_user_has_ended_the_boot(cluster, command, ending):
    add_node(cluster)
    cycle(cluster, command)
    ((woken_by, _, recorded),) = rows(cluster)
    assert (woken_by.startswith("a user ("), recorded) == (True, ending)
    assert_matches_ledger(cluster)


def test_button_restart_and_shutdown_by_a_person_are_recorded(cluster):
    cluster.add_standalone_machine(boot_seconds=10)
    cluster.run(120)
    press_button(cluster)
    wait_for_status(cluster, "On", 300)
    reboot(cluster, 200)
    cluster.run(300)
    shut_down(cluster)
    wait_for_status(cluster, "Off", 300)
    assert [(woken_by, ending) for woken_by, _, ending in rows(cluster)] == [
        (OUTSIDE, "Restarted"),
        (RESTART, "Silent"),
    ]


def test_network_outage_does_not_split_the_boot_of_a_node(cluster):
    add_node(cluster)
    set_on(cluster)
    cluster.set_node_condition("Ready", "Unknown")
    cluster.run(120)
    assert [ending for *_, ending in rows(cluster)] == [None]


def test_repeated_failed_startups_share_one_row(cluster):
    add_node(cluster, never_boots=True)
    run_cli(cluster, "on m")
    cluster.run(3600)
    assert [ending for *_, ending in rows(cluster)] == ["BootFailed"]


def test_end_while_the_operator_is_down_is_unknown(cluster):
    cluster.add_standalone_machine(boot_seconds=10)
    cluster.run(120)
    press_button(cluster)
    wait_for_status(cluster, "On", 300)
    stopped_at = cluster.time.now().replace(microsecond=0)
    cluster.press_power_button()
    stay_down(cluster, 1800)
    cluster.run(120)
    history = stored_history(cluster)
    assert [(row.until, row.ending) for row in history.boots] == [(stopped_at, "Unknown")]
    assert [(gap.cause, (gap.until - gap.start).total_seconds()) for gap in history.gaps] == [("OperatorDown", 1800)]


@pytest.mark.parametrize("is_node", [True, pytest.param(False, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in (1, 2))])
@pytest.mark.parametrize(
    ("job_seconds", "down_for"),
    [(80, 0), *(pytest.param(*case, marks=pytest.mark.exhaustive) for case in [(1, 70), (1, 1800), (80, 70)])],
)
def test_power_off_is_the_operators_even_if_the_silence_is_seen_first(cluster, is_node, seed, job_seconds, down_for):
    cluster.shuffle(str(seed))
    cluster.restart()
    (cluster.add_machine if is_node else cluster.add_standalone_machine)(boot_seconds=10)
    cluster.set_power_script("off", "m", seconds=job_seconds)
    cluster.run(120)
    set_on(cluster)
    run_cli(cluster, "auto m")
    cluster.until("the power-off is sent", lambda: "off" in cluster.commands(), 900, step=0.2)
    stay_down(cluster, down_for)
    cluster.run(300)
    history = stored_history(cluster)
    assert [row.ending for row in history.boots] == ["NotRequested"]
    if is_node or not history.gaps:
        assert_matches_ledger(cluster)
    else:  # Neither a heartbeat nor the expired Job shows the time.
        assert abs(history.boots[0].until - history.gaps[0].until).total_seconds() <= NOTICE_SECONDS


@pytest.mark.exhaustive
def test_machine_that_hangs_before_a_forced_power_off_went_off_without_the_operator(cluster):
    add_node(cluster)
    set_on(cluster)
    cluster.press_power_button()
    cluster.run(120)
    run_cli(cluster, "off m --force")
    cluster.run(300)
    assert cluster.commands()[-1] == "off"
    assert [ending for *_, ending in rows(cluster)] == ["Silent"]


@pytest.mark.exhaustive
def test_boot_whose_shutdown_has_no_result_before_the_next_boot_is_not_called_a_restart(cluster):
    add_node(cluster)
    cluster.set_power_script("off", "m", seconds=200)
    set_on(cluster)
    run_cli(cluster, "auto m")
    wait_for_power(cluster, "off", 900)
    cluster.run(70)
    press_button(cluster)
    cluster.run(60)
    first, second = stored_history(cluster).boots
    assert (first.ending, second.woken_by) == ("Unknown", OUTSIDE)


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ["NotRequested", "Silent"])
def test_boot_lasts_while_a_node_without_a_kubelet_answers_its_check(cluster, ending):
    add_node(cluster, slot={"activityCheck": ACTIVITY_CHECK})
    set_on(cluster)
    cluster.set_behaviour("m", kubelet_hung=True)
    log_in(cluster)
    run_cli(cluster, "auto m")
    cluster.run(3600)
    (shut_down if ending == "Silent" else log_out)(cluster)
    wait_for_power(cluster, "off", 1200)
    off_at = cluster.time.now()
    cluster.run(900)
    [row] = stored_history(cluster).boots
    assert row.ending == ending
    assert abs(row.until - off_at).total_seconds() <= cluster.settings.activity_interval + NOTICE_SECONDS


def test_operator_that_restarts_every_few_seconds_records_each_boot_once(cluster):
    add_node(cluster)
    for command in ("on m", "auto m") * 2:
        run_cli(cluster, command)
        for _ in range(12):
            cluster.run(13)
            cluster.restart()
    cluster.run(120)
    assert [ending for *_, ending in rows(cluster)] == ["NotRequested"] * 2
    assert_matches_ledger(cluster)


def test_history_outlasts_a_slot_that_is_created_again_while_its_machine_is_on(cluster):
    add_node(cluster)
    cycle(cluster)
    set_on(cluster)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, 300)
    cluster.run(60)
    cluster.client.create_json(Node, cluster.slot_body("m"), NAMESPACE)
    cluster.run(60)
    history = stored_history(cluster)
    assert [(row.woken_by[:6], row.ending) for row in history.boots] == [("a user", "NotRequested"), ("a user", None)]
    assert [(gap.cause, gap.until is None) for gap in history.gaps] == [("NotManaged", False)]
    assert_matches_ledger(cluster)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("seed", "off_for"), list(enumerate([0, 20, 300, 3600])))
def test_slot_of_a_sleeping_nas_can_be_deleted_and_its_history_stays(cluster, seed, off_for):
    watcher = VirtualWatcher(cluster)
    cluster.shuffle(str(seed))
    cluster.restart()
    watcher.add_sleeping_machine()
    watcher.connect(patience=120)
    wait_for_status(cluster, "On", 120)
    cluster.restart()
    wait_for_status(cluster, "Off", 1200)
    cluster.run(off_for)
    cluster.client.delete(Node, "m", NAMESPACE)
    cluster.until("the slot is gone", lambda: cluster.slot() is None, 60)
    cluster.run(10)
    assert [(gap.cause, gap.until) for gap in stored_history(cluster).gaps] == [("NotManaged", None)]
    assert cluster.commands() == ["on", "off"]
    assert_matches_ledger(cluster)


def test_first_history_has_the_boots_that_the_status_lists(cluster):
    add_node(cluster)
    cycle(cluster, "off m")
    cycle(cluster)
    set_on(cluster)
    cluster.client.delete(NodeHistory, "m", NAMESPACE)
    cluster.restart()
    cluster.run(5)
    assert [ending for *_, ending in rows(cluster)] == ["Off", "NotRequested", None]
    assert_matches_ledger(cluster)


@pytest.mark.parametrize("method", ["POST", "PATCH"])
def test_denied_history_delays_no_power_command_and_is_written_later(cluster, method):
    denier = RequestDenier()
    denier.deny(RequestPattern(method, ".*/nodehistories(/m)?"), RBAC_DENIAL)
    cluster.intercept_requests(denier.respond)
    add_node(cluster)
    cycle(cluster)
    cycle(cluster)
    assert (cluster.commands(), rows(cluster)) == (["on", "off"] * 2, [])
    assert "HistoryNotUpdated" in cluster.reasons("m")
    denier.rules.clear()
    cluster.run(310)
    assert [(len(causes), ending) for _, causes, ending in rows(cluster)] == [(2, "NotRequested")] * 2
    assert_matches_ledger(cluster)


@pytest.mark.parametrize(
    ("damage", "problem"),
    [
        ({"spec": {"boots": [{"from": "2026-03-01T00:00:00Z", "ending": "Odd"}]}}, "is damaged (spec.boots"),
        ({"spec": {"months": [{"month": "2026-13"}]}}, "is damaged (spec.months"),
        ({"metadata": {"annotations": {names.ANNOTATION_FORMAT: "99"}}}, "newer version"),
    ],
)
def test_unreadable_history_is_reported_and_left_unchanged(cluster, damage, problem):
    add_node(cluster)
    cluster.client.patch(NodeHistory, "m", NAMESPACE, MergePatch(damage))
    before = cluster.raw(names.GROUP, "nodehistories", "m")
    cycle(cluster)
    assert (cluster.commands(), cluster.raw(names.GROUP, "nodehistories", "m")) == (["on", "off"], before)
    message = next(event.message for event in cluster.reported if event.reason == "HistoryNotUpdated")
    assert problem in message
    assert "kubectl -n lab delete nodehistory m" in message
    cluster.client.delete(NodeHistory, "m", NAMESPACE)
    cluster.run(310)
    assert [ending for *_, ending in rows(cluster)] == ["NotRequested"]


@pytest.mark.parametrize("is_on", [False, True])
def test_idle_operator_does_not_write_the_history_even_after_a_restart(cluster, is_on):
    add_node(cluster, slot={"watts": {"idle": 60, "standby": 2}})
    set_on(cluster) if is_on else cycle(cluster)
    cluster.run(60)
    before = cluster.raw(names.GROUP, "nodehistories", "m")
    cluster.run(1800)
    cluster.restart()
    cluster.run(600)
    assert cluster.raw(names.GROUP, "nodehistories", "m") == before
    assert history_now(cluster).months[0].joules > stored_history(cluster).months[0].joules
