"""Scenarios for an app that follows a standalone machine."""

from functools import partial
from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK, Counters
from virtual.apps import FOLLOWS, STOPPED, MountingApp

from harness.scenarios.lifecycle import Scenario, shutdown
from homelab_api.v2alpha1 import Call
from homelab_api.v2alpha1.pod import MIN_JOB_TTL

if TYPE_CHECKING:
    from virtual.runner import VirtualPool


def app_stops_and_returns(pool: VirtualPool, machine: str) -> None:
    """An app is stopped before the power-off and returns after the next boot."""
    app = _add_app(pool, machine)
    _power_off(pool, machine, app)
    pool.create_claim(machine, Call.MANUAL)
    pool.until("the app is back", lambda: app.state == (2, None))
    pool.settle()
    _power_off(pool, machine, app)


def use_cancels_stop_of_app(pool: VirtualPool, machine: str) -> None:
    """A login after the app has stopped cancels the power-off, and the app returns until the next attempt."""
    app = _add_app(pool, machine)
    pool.delete_claim(pool.claims()[0])
    pool.until("the app is gone", lambda: app.state[0] == 0 and not app.pods())
    pool.uses[machine].login = "a desktop session is open"
    pool.until("the app is back", lambda: app.state == (2, None))
    pool.uses[machine].login = ""
    pool.until("the power-off", lambda: pool.power(machine) == "off")
    pool.settle(MIN_JOB_TTL)


def other_writer_raises_app(pool: VirtualPool, machine: str) -> None:
    """An app whose replicas are raised wakes the machine, until a user lets it follow again."""
    app = _add_app(pool, machine)
    _power_off(pool, machine, app)
    app.patch(replicas=1)
    pool.until("ready", lambda: pool.slot(machine).status.phase == "ready")
    pool.settle()
    assert app.state == (1, "overridden")
    app.patch({STOPPED: None})
    pool.until("the power-off", lambda: pool.power(machine) == "off")
    pool.settle(MIN_JOB_TTL)


def _boot(pool: VirtualPool, machine: str) -> None:
    pool.add_machine("worker", on=True, create_slot=False, boot_seconds=1)
    pool.counters[machine] = Counters()
    claim = pool.create_claim(machine, Call.MANUAL)
    pool.until("ready", lambda: pool.phase(claim) == "ready")


def _add_app(pool: VirtualPool, machine: str) -> MountingApp:
    app = MountingApp(pool.client, {FOLLOWS: machine}, namespace=pool.namespace, machine=machine, replicas=2)
    pool.until("the app runs", lambda: len(app.pods()) == 2)
    pool.settle()
    return app


def _power_off(pool: VirtualPool, machine: str, app: MountingApp) -> None:
    shutdown(pool, machine)
    pool.settle(MIN_JOB_TTL)  # Otherwise the Jobs would expire in only some runs.
    assert (pool.power(machine), app.state) == ("off", (0, "2"))


_scenario = partial(
    Scenario,
    before=_boot,
    slot={"standalone": True, "activityCheck": ACTIVITY_CHECK},
    group={"wakeOnDemand": {"idleTimeout": "1m"}},
    options={"following_apps": True},
    virtual_only=True,
)
APP_SCENARIOS: Final = tuple(map(_scenario, (app_stops_and_returns, use_cancels_stop_of_app, other_writer_raises_app)))
