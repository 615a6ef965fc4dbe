"""Makes each of the household's rules fail. There is no cluster here, so each test plays a bad operator."""

import math
from types import SimpleNamespace

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.combinations.household.apps import App, Role
from virtual.combinations.household.clients import NFS_PORT, Client, Kind, Visit, create_clients
from virtual.combinations.household.computer import Computer, Display, Fault, Pod
from virtual.combinations.household.demand import Demand
from virtual.combinations.household.judges import Judges
from virtual.combinations.household.judges.rules import Rule
from virtual.combinations.household.tasks import DAY, Task
from virtual.combinations.household.world import World

from homelab_simulation.machines.spec import Behaviour, Power

HOUR = 3600
STEP = 20
UPS = {"shedAfter": "30s", "resumeAfter": "2m"}
NAS = {"probe": {}}
BMC = {"power": {"ipmi": {}}}
OWNER = {"killIfCommands": ["steam"]}
NO_CHECK = {"activityCheck": None}


class FakeMachine:
    """A machine whose power changes only when a test sets it."""

    is_suspended = False
    behaviour = Behaviour()

    def __init__(self, name):
        self.name = name
        self.power = Power.OFF
        self._listeners = []

    @property
    def is_on(self):
        return self.power is not Power.OFF

    def on_change(self, listener):
        self._listeners.append(listener)

    def go(self, *states):
        for state in states:
            self.power = state
            for listener in self._listeners:
                listener(self)


class Home:
    """Machines and their judges."""

    def __init__(self):
        self.now = 0
        self.world = World(lambda: self.now)
        self.demands = {}
        self.judges = {}

    def add(self, slot=None, *, host=None):
        """Add a machine that has been up for a minute. By default, it is a node with a check and without a device."""
        name = f"m{len(self.demands)}"
        pool = {"wakeOnDemand": {}, "manualPowerOn": {"keepFor": "1h"}, "ups": UPS}
        spec = {"power": {}, "activityCheck": ACTIVITY_CHECK} | (slot or {})
        computer = Computer(self.world, FakeMachine(name), pool, spec, host=host, adopted=False, node={"spec": {}})
        if host:
            host.dependents.append(computer)
        self.demands[name] = Demand(computer, self.demands)
        self.judges[computer] = Judges(self.demands[name])
        computer.machine.go(Power.BOOTING, Power.UP)
        self.run(60)
        return computer

    def run(self, seconds):
        end = self.now + seconds
        self._sample()
        while self.now < end:
            self.now += STEP
            self._sample()

    def _sample(self):
        for each in (*self.judges, *self.demands.values(), *self.judges.values()):
            each.sample()

    def send_power_off(self, computer):
        computer.drivers["off"] = self.now
        self.judges[computer].on_power_off_command()
        computer.power_off_at = self.now
        del computer.drivers["off"]

    def restart_after_shutdown(self, computer):
        self.send_power_off(computer)
        computer.has_power_off = True
        computer.machine.go(Power.OFF, Power.BOOTING)
        self.run(60)
        computer.machine.go(Power.UP)

    def cut_power(self):
        self.world.battery_since = self.now
        self.world.mains_since = math.inf

    @property
    def broken(self):
        return {rule for judges in self.judges.values() for rule in judges.violations}


@pytest.fixture
def home():
    return Home()


def show(computer, status, *causes):
    computer.display = Display(status, causes=frozenset(causes))


def broken_if(condition, rule):
    return {rule} if condition else set()


# Lost work


@pytest.mark.parametrize("is_forced", [False, True])
def test_only_a_forced_power_off_may_interrupt_an_update(home, is_forced):
    server = home.add(BMC)
    server.machine.go(Power.BOOTING)
    home.run(1200)
    server.set_off(math.inf, force=is_forced)
    home.send_power_off(server)
    assert home.broken == broken_if(not is_forced, Rule.INTERRUPTED_BOOT)


@pytest.mark.parametrize(("slot", "is_protected"), [({}, True), (OWNER | NO_CHECK, True), (NO_CHECK, False)])
def test_use_forbids_the_power_off_of_a_machine_with_a_check_or_an_owner(home, slot, is_protected):
    computer = home.add(slot)
    computer.logged_in = True
    home.run(60)
    home.send_power_off(computer)
    assert home.broken == broken_if(is_protected, Rule.INTERRUPTED_USE)


@pytest.mark.parametrize(("states", "seconds"), [((Power.BOOTING, Power.UP), 60), ((), 1000)], ids=["boot", "timeout"])
def test_force_that_has_ended_does_not_excuse_a_power_off_in_use(home, states, seconds):
    computer = home.add()
    computer.set_off(math.inf, force=True)
    home.run(20)
    computer.machine.go(*states)
    computer.logged_in = True
    home.run(seconds)
    home.send_power_off(computer)
    assert home.broken == {Rule.INTERRUPTED_USE}


@pytest.mark.parametrize("was_reported", [True, False])
def test_power_cut_must_spare_a_silent_node_that_reported_use(home, was_reported):
    server = home.add(BMC)
    server.logged_in = True
    server.answered_in_use = was_reported
    server.plugged_in = False
    home.cut_power()
    home.run(120)
    home.send_power_off(server)
    assert home.broken == broken_if(was_reported, Rule.INTERRUPTED_USE)


def test_power_off_under_a_running_script_is_a_violation(home):
    server = home.add(BMC)
    server.scripts.append(SimpleNamespace(running_since=home.now))
    server.plugged_in = False
    home.run(60)
    home.send_power_off(server)
    assert home.broken == {Rule.INTERRUPTED_SCRIPT}


def test_power_off_under_a_guest_is_a_violation_even_if_forced(home):
    host = home.add(NAS)
    host.foreign_guest_since = home.now
    home.run(60)
    host.set_off(math.inf, force=True)
    home.send_power_off(host)
    assert home.broken == {Rule.LOST_HOST}


@pytest.mark.parametrize(("slot", "seconds", "is_held"), [(BMC, 1000, True), ({}, 300, True), ({}, 500, False)])
def test_silent_dependent_holds_its_host_while_reported_on_or_for_seven_minutes(home, slot, seconds, is_held):
    host = home.add(NAS)
    dependent = home.add(slot, host=host)
    dependent.machine.go(Power.BOOTING)
    home.run(seconds)
    home.send_power_off(host)
    assert home.broken == broken_if(is_held, Rule.LOST_HOST)


def test_power_off_under_a_mounted_share_is_a_violation(home):
    nas = home.add(NAS)
    nas.pods["backup"] = Pod("backup", is_bound=True, mounts_share=True)
    nas.set_off(math.inf)
    home.run(60)
    home.send_power_off(nas)
    assert home.broken == {Rule.LOST_SHARE}


def test_pod_on_a_machine_that_is_going_off_is_a_violation(home):
    node = home.add()
    node.has_power_off = True
    home.judges[node].lost_work.on_pod_bound("web", Pod("web"))
    assert home.broken == {Rule.DOOMED_POD}


def test_machine_that_keeps_running_in_a_power_cut_is_a_violation(home):
    home.add()
    home.cut_power()
    home.run(400)
    assert home.broken == {Rule.DRAINED_BATTERY}


def test_machine_that_keeps_restarting_may_run_on_battery_only_for_a_while(home):
    node = home.add()
    home.cut_power()
    home.run(300)
    node.shutdown_times += [home.now - 200, home.now - 60]
    node.booted_at = home.now
    home.run(800)
    assert Rule.DRAINED_BATTERY not in home.broken
    home.run(200)
    assert Rule.DRAINED_BATTERY in home.broken


# Availability


def test_wanted_machine_must_be_woken_once_the_operator_is_back(home):
    node = home.add()
    node.machine.go(Power.OFF)
    home.world.downtimes.append((home.now, home.now + 600))
    node.set_on(math.inf)
    home.run(600)
    assert not home.broken
    home.run(160)
    assert home.broken == {Rule.NOT_WOKEN}


def test_failed_startup_excuses_the_next_one_only_for_the_backoff(home):
    node = home.add()
    node.machine.go(Power.OFF)
    node.set_on(math.inf)
    node.startup_failed_at = home.now
    home.run(1800)
    assert not home.broken
    home.run(900)
    assert home.broken == {Rule.NOT_WOKEN}


@pytest.mark.parametrize(("is_unproven", "allowed"), [(False, 100), (True, 700)])
def test_wanted_node_must_take_pods_unless_it_may_be_going_off(home, is_unproven, allowed):
    node = home.add()
    node.node = {"spec": {"unschedulable": True}}
    node.unproven_at = home.now if is_unproven else None
    node.pods["web"] = Pod("web")
    home.run(allowed)
    assert not home.broken
    home.run(60)
    assert home.broken == {Rule.NO_PODS}


def test_power_off_of_a_wanted_machine_is_a_violation(home):
    node = home.add()
    node.set_on(math.inf)
    home.run(60)
    home.send_power_off(node)
    assert home.broken == {Rule.UNWANTED_POWER_OFF}


def test_power_on_after_a_woken_machine_was_shut_down_is_a_violation(home):
    node = home.add()
    node.woken_at = home.now
    home.run(120)
    node.machine.go(Power.OFF)
    home.run(60)
    home.judges[node].availability.on_power_on_command(home.now)
    assert home.broken == {Rule.UNWANTED_POWER_ON}


@pytest.mark.parametrize("is_reclaimed", [False, True])
def test_request_may_be_refused_only_for_a_reason(home, is_reclaimed):
    node = home.add()
    node.reclaimed = is_reclaimed
    home.judges[node].availability.on_refusal()
    assert home.broken == broken_if(not is_reclaimed, Rule.REFUSED_REQUEST)


def test_drain_that_keeps_evicting_a_workload_is_a_violation(home):
    node = home.add()
    for _ in range(5):
        home.judges[node].availability.on_eviction("web")
    assert home.broken == {Rule.EVICTION_LOOP}


# Waste


@pytest.mark.parametrize("cause", ["InUse", "Manual", "Adopt", "Reclaimed", "DrainBlocked", "LeftOn", "SomethingNew"])
def test_idle_machine_that_shows_a_false_reason_is_a_violation(home, cause):
    show(home.add(), "On", cause)
    home.run(1300)
    assert home.broken == {Rule.NO_TRUE_REASON}


def test_failing_check_is_a_true_reason_until_it_is_repaired(home):
    node = home.add()
    node.fault = Fault.CHECK
    show(node, "On", "ActivityUnknown")
    home.run(HOUR)
    assert not home.broken
    node.fault = None
    home.run(1300)
    assert home.broken == {Rule.NO_TRUE_REASON}


@pytest.mark.parametrize(
    ("slot", "cause", "restarts", "true_for"),
    [({}, "ManualPowerOn", 0, HOUR), ({}, "PowersOnByItself", 2, HOUR), (OWNER, "Reclaimed", 0, HOUR + 900)],
)
def test_time_after_a_boot_is_a_true_reason_until_it_ends(home, slot, cause, restarts, true_for):
    node = home.add(slot)
    for _ in range(restarts):
        home.restart_after_shutdown(node)
        home.run(60)
    node.node = {"spec": {"unschedulable": True}}
    show(node, "On", cause)
    home.run(true_for)
    assert not home.broken
    home.run(1300)
    assert home.broken == {Rule.NO_TRUE_REASON}


@pytest.mark.parametrize(
    ("slot", "status", "is_false"), [(BMC, "Off", True), (BMC, "Problem", False), ({}, "Off", False)]
)
def test_hung_machine_may_be_shown_as_off_only_if_no_device_can_tell(home, slot, status, is_false):
    node = home.add(slot)
    node.machine.go(Power.CRASHED)
    show(node, status)
    home.run(1300)
    assert home.broken == broken_if(is_false, Rule.NO_TRUE_REASON)


def test_machine_that_cycles_without_end_is_a_violation(home):
    nas = home.add(NAS)
    for _ in range(5):
        home.restart_after_shutdown(nas)
        home.run(900)
    assert home.broken == {Rule.ENDLESS_CYCLE}


# Connections


def sleeping_nas(home):
    nas = home.add(NAS)
    nas.clients = create_clients([22, 445, 8096])
    nas.has_power_off = True
    nas.machine.go(Power.OFF)
    home.run(600)
    return nas


def connect(home, nas, kind):
    client = next(each for each in nas.clients if each.kind is kind)
    client.tried_at = client.intercepted_at = home.now
    return client


def wake_for(home, nas, client):
    nas.display = Display(connection=client.key)
    home.judges[nas].on_power_on_command(home.now)
    nas.machine.go(Power.BOOTING, Power.UP)


OBSTACLES = {
    "none": lambda *_: None,
    "another port is ignored": lambda _, nas: setattr(nas, "display", Display(ignored={("192.0.2.20", 445)})),
    "ignored": lambda _, nas: setattr(nas, "display", Display(ignored={nas.visit.client.key})),
    "off": lambda _, nas: nas.set_off(math.inf),
    "closed window": lambda _, nas: setattr(nas, "mode", "Always"),
    "power cut": lambda home, _: home.cut_power(),
    "operator is down": lambda home, _: home.world.downtimes.append((home.now, math.inf)),
    "watcher is down": lambda home, _: setattr(home.world, "watcher_since", math.inf),
    "woken": lambda home, nas: wake_for(home, nas, nas.visit.client),
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_one_attempt_of_a_person_must_wake_the_machine(home, obstacle):
    nas = sleeping_nas(home)
    nas.visit = Visit(connect(home, nas, Kind.PERSON))
    OBSTACLES[obstacle](home, nas)
    home.run(180)
    assert home.broken == broken_if(obstacle in {"none", "another port is ignored"}, Rule.MISSED_USE)


def test_retry_must_wake_the_machine_after_an_attempt_just_after_the_power_off(home):
    nas = sleeping_nas(home)
    nas.machine.go(Power.UP, Power.OFF)
    nas.visit = Visit(connect(home, nas, Kind.PERSON))
    home.run(180)
    assert not home.broken
    connect(home, nas, Kind.PERSON)
    home.run(180)
    assert home.broken == {Rule.MISSED_USE}


def test_wake_for_a_stranger_is_a_violation(home):
    nas = sleeping_nas(home)
    wake_for(home, nas, connect(home, nas, Kind.STRANGER))
    assert home.broken == {Rule.WOKEN_BY_STRANGER, Rule.UNWANTED_POWER_ON}


@pytest.mark.parametrize(("kind", "wakes"), [(Kind.ENDLESS, 2), (Kind.ENDLESS, 3), (Kind.TIMER, 3)])
def test_mount_must_not_keep_waking_the_machine(home, kind, wakes):
    nas = sleeping_nas(home)
    for _ in range(wakes):
        wake_for(home, nas, connect(home, nas, kind))
        home.run(600)
        nas.has_power_off = True
        nas.machine.go(Power.OFF)
        home.run(20)
    assert home.broken == broken_if(kind is Kind.ENDLESS and wakes > 2, Rule.WOKEN_AGAIN)


@pytest.mark.parametrize("boots", [1, 3])
def test_startup_for_a_mount_counts_once_in_each_boot_that_the_machine_began_itself(home, boots):
    nas = sleeping_nas(home)
    nas.display = Display(connection=connect(home, nas, Kind.ENDLESS).key)
    for _ in range(boots):
        nas.machine.go(Power.OFF, Power.BOOTING)
        for _ in range(3):
            home.judges[nas].on_startup_during_boot()
        home.run(20)
    assert home.broken == broken_if(boots == 3, Rule.WOKEN_AGAIN)


def test_connection_does_not_explain_a_second_power_on(home):
    nas = sleeping_nas(home)
    client = connect(home, nas, Kind.PERSON)
    wake_for(home, nas, client)
    home.run(120)
    nas.machine.go(Power.OFF)
    home.run(120)
    assert not home.broken
    wake_for(home, nas, client)
    assert home.broken == {Rule.UNWANTED_POWER_ON}


# Apps that follow a machine


def add_app(nas, role=Role.FOLLOWING):
    app = nas.apps["sonarr"] = App("sonarr", role, mounts={"sonarr-1"})
    nas.pods["sonarr-1"] = Pod(app.name, is_bound=True, is_running=True, mounts_share=True)
    return app


def stop(home, nas, app):
    home.judges[nas].apps.on_stop(app)
    app.scale(0, home.now)
    app.mounts.clear()
    nas.pods.clear()


@pytest.mark.parametrize(("is_wanted", "allowed"), [(True, 100), (False, 1160)])
def test_app_must_return_while_its_machine_stays_on(home, is_wanted, allowed):
    nas = home.add(NAS)
    stop(home, nas, add_app(nas))
    nas.on_until = math.inf if is_wanted else 0
    nas.logged_in = True
    home.run(allowed)
    assert not home.broken
    home.run(60)
    assert home.broken == {Rule.APP_NOT_RESTORED}


@pytest.mark.parametrize("role", [Role.FOLLOWING, Role.ORDINARY])
def test_app_that_loses_its_annotation_must_return_although_the_machine_is_off(home, role):
    nas = home.add(NAS)
    app = add_app(nas)
    stop(home, nas, app)
    nas.machine.go(Power.OFF)
    app.role = role
    home.run(180)
    assert home.broken == broken_if(role is Role.ORDINARY, Rule.APP_NOT_RESTORED)


def test_app_must_return_with_all_its_replicas(home):
    nas = home.add(NAS)
    add_app(nas).wanted_replicas = 2
    nas.set_on(math.inf)
    home.run(180)
    assert home.broken == {Rule.APP_NOT_RESTORED}


@pytest.mark.parametrize(("role", "on_until"), [(Role.ORDINARY, 0), (Role.FOLLOWING, math.inf)], ids=["raised", "on"])
def test_app_must_not_be_stopped_while_its_machine_is_wanted(home, role, on_until):
    nas = home.add(NAS)
    app = add_app(nas, role)
    nas.on_until = on_until
    home.run(60)
    stop(home, nas, app)
    assert home.broken == {Rule.NEEDLESS_STOP}


@pytest.mark.parametrize("pause", [300, 700])
def test_app_must_not_be_stopped_again_within_the_idle_timeout(home, pause):
    nas = home.add(NAS)
    app = add_app(nas)
    home.run(60)
    stop(home, nas, app)
    app.scale(1, home.now)
    home.run(pause)
    stop(home, nas, app)
    assert home.broken == broken_if(pause < nas.idle_timeout, Rule.NEEDLESS_STOP)


@pytest.mark.parametrize("is_power_cut", [False, True])
def test_only_a_forced_power_off_may_stop_an_import(home, is_power_cut):
    nas = home.add(NAS)
    app = add_app(nas)
    nas.start_import(app, 600)
    if is_power_cut:
        home.cut_power()
    home.run(60)
    stop(home, nas, app)
    assert home.broken == broken_if(not is_power_cut, Rule.INTERRUPTED_IMPORT)


@pytest.mark.parametrize("replicas", [0, 1])
def test_power_off_must_wait_until_the_pods_of_an_app_are_gone(home, replicas):
    nas = home.add(NAS)
    add_app(nas).replicas = replicas
    home.run(60)
    home.send_power_off(nas)
    assert home.broken == {Rule.LOST_SHARE}


@pytest.mark.parametrize("role", [Role.FOLLOWING, Role.IN_DOUBT])
def test_power_cut_must_stop_a_following_app_first(home, role):
    nas = home.add(NAS)
    add_app(nas, role)
    home.cut_power()
    home.run(60)
    home.send_power_off(nas)
    assert home.broken == broken_if(role is Role.FOLLOWING, Rule.LOST_SHARE)


@pytest.mark.parametrize("role", [Role.FOLLOWING, Role.IN_DOUBT])
def test_mount_of_a_following_app_must_not_wake_the_machine(home, role):
    nas = sleeping_nas(home)
    nas.clients.append(Client("192.0.2.10", NFS_PORT, label="an app's mount", kind=Kind.APP))
    add_app(nas, role)
    home.run(20)
    wake_for(home, nas, connect(home, nas, Kind.APP))
    assert home.broken == ({Rule.WOKEN_BY_APP, Rule.UNWANTED_POWER_ON} if role is Role.FOLLOWING else set())


@pytest.mark.parametrize("cause", ["Mounted", "InUse", "WakeOnDemand"])
@pytest.mark.parametrize("role", [Role.FOLLOWING, Role.IN_DOUBT])
def test_following_app_is_no_reason_to_stay_on(home, role, cause):
    nas = home.add(NAS)
    add_app(nas, role)
    show(nas, "On", cause)
    home.run(HOUR)
    assert home.broken == broken_if(role is Role.FOLLOWING, Rule.NO_TRUE_REASON)


@pytest.mark.parametrize(("cause", "replicas", "true_for"), [("StoppingApps", 0, 300), ("AppsRestarted", 1, 600)])
def test_stop_of_an_app_is_a_true_reason_only_for_a_while(home, cause, replicas, true_for):
    nas = home.add(NAS)
    app = add_app(nas)
    stop(home, nas, app)
    app.scale(replicas, home.now)
    show(nas, "On", cause)
    home.run(true_for + 1100)
    assert Rule.NO_TRUE_REASON not in home.broken
    home.run(200)
    assert Rule.NO_TRUE_REASON in home.broken


# The timetable


def add_task(home, nas, due_in, period=DAY):
    task = Task("backup", "", home.now + due_in, period, reported_at=home.now, known_since=home.now)
    nas.tasks.append(task)
    return task


def test_machine_must_be_woken_for_its_task(home):
    nas = sleeping_nas(home)
    task = add_task(home, nas, 1000)
    home.run(1000)
    home.judges[nas].tasks.on_missed(task)
    assert home.broken == {Rule.NOT_WOKEN, Rule.MISSED_TASK}


@pytest.mark.parametrize(("due_in", "period", "is_unwanted"), [(700, DAY, False), (900, DAY, True), (700, HOUR, True)])
def test_only_a_rare_task_that_is_near_explains_a_power_on(home, due_in, period, is_unwanted):
    nas = sleeping_nas(home)
    add_task(home, nas, due_in, period)
    home.judges[nas].on_power_on_command(home.now)
    assert home.broken == broken_if(is_unwanted, Rule.UNWANTED_POWER_ON)


@pytest.mark.parametrize("is_shown", [False, True])
@pytest.mark.parametrize("obstacle", ["off", "closed window"])
def test_task_that_is_missed_because_the_machine_is_kept_off_must_be_shown(home, obstacle, is_shown):
    nas = sleeping_nas(home)
    OBSTACLES[obstacle](home, nas)
    task = add_task(home, nas, 1000)
    home.run(1000)
    home.judges[nas].tasks.on_missed(task)
    nas.display = Display(missed_tasks=frozenset({task.name} if is_shown else ()))
    home.run(180)
    assert home.broken == broken_if(not is_shown, Rule.UNREPORTED_TASK)


def test_power_off_under_a_task_without_load_is_a_violation(home):
    nas = home.add(NAS)
    nas.task_until = home.now + 600
    home.run(60)
    home.send_power_off(nas)
    assert home.broken == {Rule.INTERRUPTED_USE}


def test_task_in_three_hours_is_no_reason_to_stay_on(home):
    nas = home.add(NAS)
    add_task(home, nas, 3 * HOUR)
    show(nas, "On", "Timetable")
    home.run(1300)
    assert home.broken == {Rule.NO_TRUE_REASON}
