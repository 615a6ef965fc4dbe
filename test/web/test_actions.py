"""The actions of the web UI and the JSON API, tested over HTTP against the objects that they leave."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from itertools import product
from pathlib import Path
from unittest.mock import ANY
from zoneinfo import ZoneInfo

import jsonschema_rs
import pytest
import structlog.testing
import yaml
from harness.schedule import ALWAYS_CLOSED
from sample_homelab import SCHEDULE_VERSION, ZONE
from sample_machines import add_claim, add_cluster_api_machine, add_pod, add_schedule, start
from web_site import GROUPS, READ, WebClient, create_user, username

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ANNOTATION_RECLAIM_DISABLED, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions import schedules
from homelab_autoscaler.actions.access import Action, Role, required_access, required_roles
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError, InvalidInputError
from homelab_autoscaler.claim.sources import MANUAL, SCRIPT
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.schedule.evaluation import evaluate_schedule
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, On, StoredRequests, Wake
from homelab_autoscaler.web.controls.bodies import ModeBody
from homelab_autoscaler.web.controls.targets import ScheduleTarget
from homelab_autoscaler.web.endpoints import openapi

pytestmark = pytest.mark.any_control_plane

ALICE = username("alice")
ON = ["1 hour", "4 hours", "Other duration…", "No end"]


def get(homelab, kind, name, version="infra.homecluster.dev/v2alpha1"):
    response = homelab.plane.client.request("GET", f"{homelab.path(kind, version)}/{name}")
    return response.json() if response.status == 200 else None


def make_standalone(homelab, machine, **spec):
    spec |= {"kubernetesNodeName": None, "probe": {"tcpSocket": {"host": "nas.lan", "port": 22}}}
    homelab.plane.client.patch(f"{homelab.path('Node')}/{machine}", {"spec": spec})
    homelab.report("Node", machine, {"phase": "draining", "displayStatus": "On", "probe": {"state": "Ready"}})


def hours_until(timestamp):
    return round((datetime.fromisoformat(timestamp) - datetime.now(UTC)) / timedelta(hours=1))


def override(homelab, name):
    return (
        get(homelab, "ScheduledMachine", name, SCHEDULE_VERSION)["metadata"]
        .get("annotations", {})
        .get(ANNOTATION_OVERRIDE)
    )


def wait_for_menu(homelab, client, key, label):
    return homelab.plane.eventually(lambda: label in (menu := client.menu(key)) and menu, f"the entry {label}")


@pytest.mark.parametrize(
    ("key", "labels"),
    [
        ("machine/homelab/rack-3", [*ON, "Off…", "Auto", "Wake", "Reclaim…"]),  # Cluster Autoscaler requests it.
        (
            "machine/homelab/rack-2",
            [*ON, "Off…", "Auto", "Wake", "Reclaim…"],
        ),  # It is set to on, and a command is running.
        (
            "machine/homelab/desk-1",
            [*ON, "Off…", "Auto", "Wake", "Reclaim…", "Open the schedule…", "Skip the next window…"],
        ),
        ("machine/homelab/desk-2", ["Off…", "Auto", "Return"]),
        ("pool/homelab/rack", ["Freeze…"]),
    ],
)
def test_menu_has_the_actions_that_fit_the_state(alice, key, labels):
    assert list(alice.menu(key)) == labels


def test_shed_pool_offers_no_power_on_and_rejects_it(homelab, alice):
    with homelab.power_cut():
        homelab.report("Group", "rack", {"ups": {"state": "Shedding"}})
        homelab.plane.eventually(lambda: "1 hour" not in alice.menu("machine/homelab/rack-4"), "no button")
        response = alice.act("machines/homelab/rack-4/on")
    assert (response.status, homelab.stored("rack-4").on) == (409, None)
    assert "power cut" in response.json["error"]
    wait_for_menu(homelab, alice, "machine/homelab/rack-4", "1 hour")


def test_on_is_stored_in_the_users_name_and_a_later_button_changes_its_end(homelab, alice, machine):
    response = alice.submit(alice.menu(f"machine/homelab/{machine}")["1 hour"])
    on = homelab.stored(machine).on
    assert (response.status, on.by, hours_until(format_time(on.until))) == (303, ALICE, 1)
    assert f"{machine} is set to on until <time" in response.text
    assert "is set to" not in alice.get(response.headers["Location"]).text.partition("<main")[0], "shown only once"
    page = f"/dashboard/machines/homelab/{machine}"
    assert "homelab-autoscaler auto" not in alice.get(page).text
    assert alice.submit(alice.menu("machine", page)["4 hours"]).headers["Location"].startswith(page)
    assert hours_until(format_time(homelab.stored(machine).on.until)) == 4
    alice.submit(alice.menu("machine", page)["No end"])
    assert homelab.stored(machine).on == On(by=ALICE)


def test_off_lasts_until_a_time_for_a_duration_or_until_the_mode_changes(homelab, alice, machine):
    key, end = f"machine/homelab/{machine}", (datetime.now(UTC) + timedelta(hours=3)).replace(microsecond=0)

    def set_off(**button):
        return alice.submit(alice.open_form(alice.menu(key)["Off…"])[1], until=format_time(end), **button).text

    set_off()
    assert homelab.stored(machine).off == Off(end, ALICE, set_at=ANY)
    set_off(**{"for": "1h"})
    assert hours_until(format_time(homelab.stored(machine).off.until)) == 1
    assert f"othing will wake {machine}" in set_off(no_end="true")
    assert homelab.stored(machine).off == Off(by=ALICE, set_at=ANY)
    alice.submit(alice.menu(key)["Auto"])
    assert homelab.stored(machine) == StoredRequests()
    set_off()
    assert "Before, it was set to off" in alice.submit(alice.menu(key)["No end"]).text
    assert homelab.stored(machine) == StoredRequests(on=On(by=ALICE))


def test_wake_is_stored_in_the_users_name_unless_the_mode_is_off(homelab, alice, machine):
    key = f"machine/homelab/{machine}"
    assert alice.submit(alice.menu(key)["Wake"]).status == 303
    assert homelab.stored(machine) == StoredRequests(wake=Wake(ANY, ALICE))
    alice.act(f"machines/homelab/{machine}/off")
    response = alice.act(f"machines/homelab/{machine}/wake")
    assert (response.status, homelab.stored(machine).wake) == (409, None)
    assert "is set to off" in response.json["error"]
    homelab.plane.eventually(lambda: "Wake" not in alice.menu(key), "the menu has no Wake")
    alice.act(f"machines/homelab/{machine}/auto")
    assert "Its mode stays auto" in alice.act(f"machines/homelab/{machine}/wake").json["messages"][0]


@pytest.mark.parametrize("state", ["adopted", "untested"])
def test_auto_asks_before_it_ends_the_setup_and_warns_of_an_untested_power_on(homelab, alice, machine, state):
    make_standalone(homelab, machine)  # It has no pods, which would be another reason to ask.
    homelab.set_mode(machine, **{state: True})
    text, url = alice.open_form(wait_for_menu(homelab, alice, f"machine/homelab/{machine}", "Auto…")["Auto…"])
    assert ("Remote power-on has not been tested" in text) == (state == "untested")
    alice.submit(url)
    assert homelab.stored(machine) == StoredRequests()


def test_action_warns_while_the_operator_is_not_running(homelab, alice, machine, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    with homelab.stopped_operator():
        homelab.plane.eventually(lambda: "operator is not running" in alice.get("/dashboard").text, "the banner")
        (warning,) = alice.act(f"machines/homelab/{machine}/on").json["warnings"]
        assert "because the operator is not running" in warning
    assert alice.act(f"machines/homelab/{machine}/auto").json["warnings"] == []


def test_form_shows_its_time_zone_and_keeps_the_values_after_an_error(homelab, alice, machine):
    text, url = alice.open_form(alice.menu(f"pool/homelab/{machine}")["Freeze…"])
    assert f'class="zone">{ZONE}<' in text
    response = alice.submit(url, until="2020-01-01T10:00", reason="new switch", timeZone="Asia/Tokyo")
    assert response.status == 422
    for expected in ("is in the past", 'value="new switch"', 'class="zone">Asia/Tokyo<', "aria-invalid"):
        assert expected in response.text
    assert "annotations" not in get(homelab, "Group", machine)["metadata"]
    end = (datetime.now(ZoneInfo("Asia/Tokyo")) + timedelta(hours=3)).replace(second=0, microsecond=0)
    response = alice.submit(url, until=f"{end:%Y-%m-%dT%H:%M}", reason="new switch", timeZone="Asia/Tokyo")
    assert f'frozen until <time class="clock" datetime="{format_time(end)}"' in response.text
    freeze = json.loads(get(homelab, "Group", machine)["metadata"]["annotations"][Freeze.annotation])
    assert (datetime.fromisoformat(freeze["until"]), freeze["reason"]) == (end, "new switch (by alice)")
    assert "new switch (by alice)" in alice.get(f"/dashboard/machines/homelab/{machine}").text
    assert "is frozen until" in alice.act(f"machines/homelab/{machine}/on").json["warnings"][0]
    alice.submit(alice.menu(f"pool/homelab/{machine}")["Unfreeze"])
    freeze = json.loads(get(homelab, "Group", machine)["metadata"]["annotations"][Freeze.annotation])
    assert hours_until(freeze["until"]) == 0


def test_on_in_a_frozen_pool_warns_whether_it_expires_before_the_freeze_ends(alice, machine):
    alice.act(f"pools/homelab/{machine}/freeze", {"for": "6h"})
    for body, pattern in (
        ({"for": "1h"}, "mode returns to auto before the freeze ends"),
        ({"for": "7h"}, "counts toward its time on"),
        ({}, "^nothing happens to .* is frozen until"),
    ):
        (warning,) = alice.act(f"machines/homelab/{machine}/on", body).json["warnings"]
        assert re.search(pattern, warning)


def test_errors_before_the_handler_are_json_too(homelab, port, alice):
    path = "/api/v1/machines/homelab/rack-4/on"
    responses = {
        415: alice.request(path, '{"for": "2h"}', "application/x-www-form-urlencoded"),  # As `curl -d` sends it.
        413: alice.request(path, " " * 20_000),
        401: WebClient(port, "wrong").request(path, "{}"),
        404: alice.get("/api/v2/pool"),
    }
    for status, response in responses.items():
        assert (response.status, list(response.json)) == (status, ["apiVersion", "error"])
    assert "Content-Type: application/json" in responses[415].json["error"]
    assert homelab.stored("rack-4").on is None


def test_local_times_around_daylight_saving_changes_are_not_guessed():
    now, year = datetime(2026, 1, 1, tzinfo=UTC), timedelta(days=366)
    repeated = ModeBody.parse({"until": "2026-10-25T02:30", "timeZone": ZONE})
    with pytest.raises(InvalidInputError, match="occurs twice"):
        repeated.end(now, year)
    with pytest.raises(InvalidInputError, match="skipped by daylight saving time"):
        ModeBody.parse({"until": "2026-03-29T02:30", "timeZone": ZONE}).end(now, year)


def test_confirmation_lists_the_pods_and_does_not_end_a_later_mode(homelab, alice, machine):
    add_pod(homelab, machine)
    add_claim(homelab, machine)
    alice.act(f"machines/homelab/{machine}/on", {"for": "1h"})
    link = wait_for_menu(homelab, alice, f"machine/homelab/{machine}", "Auto…")["Auto…"]
    text, stale_url = alice.open_form(link)
    assert f"homelab/on-{machine}" in text
    assert alice.act(f"machines/homelab/{machine}/on").status == 200
    for url in (stale_url, link):  # The link has no revision at all.
        assert "has changed since it was shown" in alice.submit(url).text
        assert homelab.stored(machine).on
    assert f"{machine} is set to auto" in alice.submit(alice.open_form(link)[1]).text
    assert homelab.stored(machine).on is None


def test_simultaneous_and_repeated_requests_extend_a_schedule_once(homelab, alice, machine):
    add_schedule(homelab, machine, is_open=False)
    menu = wait_for_menu(homelab, alice, f"machine/homelab/{machine}", "Open the schedule…")
    url, fields = alice.open_form(menu["Open the schedule…"])[1], {"for": "4h"}
    with ThreadPoolExecutor(3) as pool:
        responses = list(pool.map(lambda _: alice.submit(url, **fields), range(3)))
    assert [response.status for response in responses] == [303] * 3
    assert "is kept open until" in alice.submit(url, **fields).text
    assert hours_until(override(homelab, machine).partition("/")[0]) == 4


def test_extension_is_not_applied_on_top_of_one_from_another_replica(homelab, alice, machine):
    add_schedule(homelab, machine, is_open=False)
    with connected(str(homelab.plane.kubeconfig)) as (client, _, clock):
        read_by_both = client.get(ScheduledMachine, machine, "homelab")
        schedules.extend(Actor(client, clock), read_by_both, timedelta(hours=4))
        with pytest.raises(ActionError, match="another client"):
            schedules.extend(Actor(client, clock), read_by_both, timedelta(hours=4))
    assert hours_until(override(homelab, machine).partition("/")[0]) == 4


def test_auto_lists_no_pods_while_another_request_counts(homelab, alice, machine):
    add_pod(homelab, machine)
    add_claim(homelab, machine)
    homelab.request(machine, MachineRequest(MANUAL), MachineRequest(SCRIPT, "cron"))
    alice.act(f"machines/homelab/{machine}/on")
    preview = alice.preview(f"machines/homelab/{machine}/auto").json
    assert preview["pods"] is None
    homelab.request(machine, MachineRequest(MANUAL))
    assert alice.act(f"machines/homelab/{machine}/auto", {"revision": preview["revision"]}).status == 409


def test_closing_an_open_window_asks_first_and_can_be_undone(homelab, alice, machine):
    start(homelab, machine)
    add_schedule(homelab, machine, is_open=True)
    key = f"machine/homelab/{machine}"
    text, url = alice.open_form(wait_for_menu(homelab, alice, key, "Skip this window…")["Skip this window…"])
    assert (f"homelab/on-{machine}" in text, override(homelab, machine)) == (True, None)
    assert f"{machine} will be drained and powered off" in text
    alice.submit(url)
    skipped = override(homelab, machine)
    alice.submit(url)
    assert (skipped.endswith("/off"), override(homelab, machine)) == (True, skipped)
    assert "is skipped until" in alice.get(f"/dashboard/machines/homelab/{machine}").text
    assert "follows its normal hours again" in alice.submit(alice.menu(key)["Undo the skip"]).text
    assert datetime.fromisoformat(override(homelab, machine).removesuffix("/off")) <= datetime.now(UTC)


def test_closed_schedule_allows_power_on_and_undoing_an_extension_asks_first(homelab, alice, machine):
    add_schedule(homelab, machine, is_open=False)
    key = f"machine/homelab/{machine}"
    menu = wait_for_menu(homelab, alice, key, "Skip the next window…")
    alice.submit(menu["No end"])
    assert homelab.stored(machine).on
    alice.act(f"schedules/homelab/{machine}/extend", {"for": "1h"})
    wait_for_menu(homelab, alice, key, "Undo the extension…")


def test_undo_button_that_did_not_ask_first_is_rejected_once_it_would_drain_the_machine(homelab, alice, machine):
    add_schedule(homelab, machine, is_open=True)
    key = f"machine/homelab/{machine}"
    alice.submit(wait_for_menu(homelab, alice, key, "Skip this window…")["+4h"])
    stale_url, extended = wait_for_menu(homelab, alice, key, "Undo the extension"), override(homelab, machine)
    # The regular window ends, and the extension does not.
    closed = {"spec": {"schedule": {"hoursOfDay": [str((datetime.now(UTC).hour + 12) % 24)]}}}
    homelab.plane.client.patch(f"{homelab.path('ScheduledMachine', SCHEDULE_VERSION)}/{machine}", closed)
    assert "has changed since it was shown" in alice.submit(stale_url["Undo the extension"]).text
    assert override(homelab, machine) == extended


def test_viewer_causes_only_one_warning_event_however_many_actions_they_try(homelab, port, alice, machine):
    viewer = WebClient(port, create_user(homelab.plane, machine, READ))
    for action in ("on", "off", "reclaim", "return"):
        assert viewer.act(f"machines/homelab/{machine}/{action}").status == 403
    alice.act(f"machines/homelab/{machine}/on")

    def reasons():
        events = homelab.plane.client.list(homelab.path("Event", "v1"))["items"]
        found = sorted(event["reason"] for event in events if event["involvedObject"]["name"] == machine)
        return "ActionPerformed" in found and found

    assert homelab.plane.eventually(reasons, "the last event") == ["ActionPerformed", "ActionRejected"]


def test_owner_can_reclaim_and_return_only_their_machine(homelab, port, alice, machine):
    reclaims = {"apiGroups": GROUPS, "resources": ["nodereclaims"]}
    own = reclaims | {"verbs": ["reclaim", "delete"], "resourceNames": [machine]}
    owner = WebClient(port, create_user(homelab.plane, machine, READ, reclaims | {"verbs": ["create"]}, own))
    add_pod(homelab, machine)
    assert owner.menu("machine/homelab/rack-4") == {}
    assert owner.act("machines/homelab/rack-4/reclaim").status == 403
    (link,) = owner.menu(f"machine/homelab/{machine}").values()
    text, url = owner.open_form(link)
    assert f"homelab/on-{machine}" in text
    owner.submit(url, reason="games")
    assert get(homelab, "NodeReclaim", machine)["spec"]["reason"] == f"games (by {machine})"
    assert f"games (by {machine})" in owner.get(f"/dashboard/machines/homelab/{machine}").text
    assert "Return it first" in alice.act(f"machines/homelab/{machine}/on").json["error"]
    add_schedule(homelab, machine, is_open=True, slotRef={"name": machine}, enabled=False)
    disabled = {"metadata": {"annotations": {ANNOTATION_RECLAIM_DISABLED: "reclaim"}}}
    homelab.plane.client.patch(f"{homelab.path('ScheduledMachine', SCHEDULE_VERSION)}/{machine}", disabled)
    homelab.report("ScheduledMachine", machine, {"message": "disabled by a reclaim"}, SCHEDULE_VERSION)
    homelab.plane.eventually(lambda: "disabled by a reclaim" in owner.get("/dashboard").text, "the schedule")
    assert "stays disabled" in owner.submit(owner.menu(f"machine/homelab/{machine}")["Return"]).text
    assert get(homelab, "NodeReclaim", machine) is None


def test_slot_that_the_operator_has_not_accepted_reveals_no_pod_names(homelab, port, alice, machine):
    reclaims = {"apiGroups": GROUPS, "resources": ["nodereclaims"], "verbs": ["create", "reclaim"]}
    owner = WebClient(port, create_user(homelab.plane, machine, READ, reclaims))
    add_pod(homelab, machine)
    homelab.set_problem_condition(machine, "its node is a control plane node", "Protected")
    path = f"machines/homelab/{machine}/reclaim"
    assert owner.preview(path).json["pods"] == {"names": [], "hidden": 1, "incomplete": ""}
    assert alice.preview(path).json["pods"]["names"] == [f"homelab/on-{machine}"]


@pytest.mark.parametrize("role", Role)
def test_role_that_a_reason_names_is_the_shipped_role_with_that_permission(role):
    manifests = yaml.safe_load_all((Path(__file__).parents[2] / "config/rbac/user_roles.yaml").read_text("utf-8"))
    rules = next(one["rules"] for one in manifests if one["metadata"]["name"] == f"homelab-autoscaler-{role}")
    granted = {grant for rule in rules for grant in product(rule["verbs"], rule["apiGroups"], rule["resources"])}
    slot, now = Node.model_validate({"metadata": {"name": "nas"}, "spec": {}}), datetime.now(UTC)
    for action in Action:
        needed = {(one.verb, one.group, one.resource) for one in required_access(action, slot, now)}
        (least,) = required_roles(action, slot, now)
        assert (needed <= granted) == (role is least or (role, least) == (Role.ADMIN, Role.OPERATOR)), action


def test_user_who_may_only_patch_slots_can_neither_set_nor_replace_off(homelab, port, alice, machine):
    patch = {"apiGroups": GROUPS, "resources": ["nodes"], "verbs": ["patch"]}
    user = WebClient(port, create_user(homelab.plane, "starter", READ, patch))
    assert list(user.menu(f"machine/homelab/{machine}")) == [*ON, "Auto", "Wake"]
    alice.act(f"machines/homelab/{machine}/off")
    homelab.plane.eventually(lambda: not user.menu(f"machine/homelab/{machine}"), "no mode is offered")
    for action in ("on", "off", "auto"):
        assert 'starter" may not' in user.act(f"machines/homelab/{machine}/{action}").json["error"]
    assert homelab.stored(machine) == StoredRequests(off=Off(by=ALICE, set_at=ANY))


def test_cluster_api_machine_is_reclaimed_only_in_this_cluster(homelab, alice, machine, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.controls.runner._CACHE_WAIT_SECONDS", 0)  # No operator reports it.
    add_cluster_api_machine(homelab, machine)
    key = f"schedule/homelab/{machine}"
    homelab.plane.eventually(lambda: f"menu/{key}" in alice.get("/dashboard").text, "the schedule")
    menu = wait_for_menu(homelab, alice, key, "Reclaim…")
    assert list(menu) == ["+1h", "+4h", "Other duration…", "Skip this window…", "Reclaim…"]
    workload = {"secretName": "lab-kubeconfig", "serverHash": "0" * 16}
    homelab.report("ScheduledMachine", machine, {"workloadCluster": workload}, SCHEDULE_VERSION)
    assert f"reclaim sm/{machine}" in alice.act(f"schedules/homelab/{machine}/reclaim").json["error"]
    homelab.report("ScheduledMachine", machine, {"workloadCluster": None}, SCHEDULE_VERSION)
    alice.submit(alice.open_form(menu["Reclaim…"])[1], reason="")
    annotations = get(homelab, "Node", machine, "v1")["metadata"]["annotations"]
    assert annotations[names.ANNOTATION_RECLAIM_REASON] == "by alice"


def test_return_button_of_a_cluster_api_machine_does_not_apply_to_a_later_reclaim():
    def revision(request_id):
        metadata = {"name": "desk", "annotations": {ANNOTATION_RECLAIM_DISABLED: request_id}}
        spec = {"schedule": {**ALWAYS_CLOSED, "enabled": False}}
        schedule, now = ScheduledMachine.model_validate({"metadata": metadata, "spec": spec}), datetime.now(UTC)
        return ScheduleTarget(schedule, evaluate_schedule(schedule, now), None, now).revision

    assert revision("first") == revision("first") != revision("second")


@pytest.mark.parametrize(
    ("path", "body", "status", "error"),
    [
        (
            "machines/homelab/rack-4/on",
            '{"for": "1 month"}',
            422,
            "use days or weeks",
        ),
        ("machines/homelab/rack-4/on", '{"for": "-1h"}', 422, "for: "),
        ("machines/homelab/rack-4/on", '{"for": ""}', 422, "for: "),
        ("machines/homelab/rack-4/on", '{"for": 1}', 422, "for: 1 is invalid"),
        ("machines/homelab/rack-4/on", '{"for": "9000h"}', 422, 'for: "9000h" must be between 1 second and 366 days'),
        ("machines/homelab/rack-4/on", '{"for": "1h", "until": "2h"}', 422, "until: cannot be combined"),
        ("machines/homelab/rack-4/on", '{"until": "18:00"}', 422, 'until: "18:00" has no time zone'),
        ("machines/homelab/rack-4/on", '{"until": "9999-12-31T23:59:59-12:00"}', 422, "until: "),
        ("machines/homelab/rack-4/on", '{"until": "0001-01-01T00:00", "timeZone": "Asia/Tokyo"}', 422, "until: "),
        ("machines/homelab/rack-4/on", '{"timeZone": "../x"}', 422, 'timeZone: unknown time zone "../x"'),
        ("machines/homelab/rack-4/on", '{"duration": "1h"}', 422, "duration: unknown field. Remove it, or use"),
        ("machines/homelab/rack-4/on", "[]", 422, "is not a JSON object"),
        ("machines/homelab/rack-4/on", "{", 400, "not valid JSON"),
        pytest.param("machines/homelab/rack-4/on", "[" * 9000, 400, "not valid JSON", id="nested"),
        ("machines/homelab/rack-4/on?for=1h", "{}", 400, "no query parameters"),
        ("machines/homelab/rack-4/on", '{"revision": "old"}', 409, "has changed"),
        ("machines/homelab/rack-4/reclaim", '{"reason": "a\\u001b"}', 422, "reason: "),
        ("machines/homelab/rack-4/reclaim", '{"reason": "a\\u009b"}', 422, "contains a control character"),
        ("machines/homelab/rack-4/reclaim", '{"reason": "a\\u202e"}', 422, "contains a control character"),
        ("machines/homelab/rack-4/reclaim", '{"reason": "\\ud800"}', 422, "reason: "),
        ("machines/homelab/rack-4/auto", '{"for": "1h"}', 422, "for: unknown field"),
        ("machines/homelab/rack-4/return", "{}", 409, "is not reclaimed"),
        ("machines/homelab/rack-9/on", "{}", 404, 'no machine "rack-9"'),
        ("machines/homelab/rack-4/claim", "{}", 404, "Unknown path"),
        ("pools/homelab/rack/freeze", "{}", 422, "until: a freeze needs an end"),
        ("pools/homelab/rack/freeze", '{"for": "200h"}', 422, 'for: "200h" must be between 1 second and 7 days'),
        ("schedules/homelab/builds/extend", "{}", 422, "for: this field is required"),
        ("schedules/homelab/builds/extend", '{"for": "1s"}', 422, "must be between"),
        ("schedules/homelab/builds/reclaim", "{}", 409, "Reclaim the machine desk-1 instead"),
    ],
)
def test_bad_request_gets_a_clear_error_and_changes_nothing(homelab, alice, path, body, status, error):
    def objects():
        paths = [
            *map(homelab.path, ("Node", "NodeReclaim", "Group")),
            homelab.path("ScheduledMachine", SCHEDULE_VERSION),
        ]
        return [homelab.plane.client.list(path)["items"] for path in paths]

    before = objects()
    response = alice.request(f"/api/v1/{path}", body)
    assert (response.status, objects()) == (status, before)
    assert error in response.json["error"]


def test_policy_denial_is_shown_logged_and_recorded_like_a_success(homelab, alice, machine):
    path, metadata = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic", {"name": machine}
    rule = {"apiGroups": GROUPS, "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["nodereclaims"]}
    check = {"expression": f"object.metadata.name != '{machine}'", "message": "not during the backup"}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [check]}
    client = homelab.plane.client
    client.create(f"{path}ies", {"metadata": metadata, "spec": policy})
    client.create(
        f"{path}ybindings", {"metadata": metadata, "spec": {"policyName": machine, "validationActions": ["Deny"]}}
    )
    probe = {
        "apiVersion": f"{GROUPS[0]}/v2alpha1",
        "kind": "NodeReclaim",
        "metadata": metadata,
        "spec": {"slotRef": metadata},
    }
    homelab.plane.eventually(
        lambda: (
            "backup" in client.request("POST", homelab.path("NodeReclaim"), body=probe, query={"dryRun": "All"}).text
        ),
        "the policy",
    )
    with structlog.testing.capture_logs() as logs:
        response = alice.submit(alice.open_form(f"/dashboard/machines/homelab/{machine}/reclaim")[1], reason="")
        alice.act(f"machines/homelab/{machine}/on")
    assert (response.status, "not during the backup" in response.text) == (403, True)
    assert [(line["event"], line["user"], line["action"]) for line in logs if "action" in line] == [
        ("rejected an action", ALICE, "reclaim"),
        ("performed an action", ALICE, "on"),
    ]

    def recorded():
        events = client.list(homelab.path("Event", "v1"))["items"]
        found = {event["reason"]: event["message"] for event in events if event["involvedObject"]["name"] == machine}
        return len(found) == 2 and found

    events = homelab.plane.eventually(recorded, "both events")
    assert events["ActionRejected"].endswith("not during the backup")
    assert events["ActionPerformed"].startswith('User alice requested the action "on"')


def test_responses_match_the_served_openapi_description(homelab, alice, machine):
    description = alice.get("/api/v1/openapi.json").json
    assert description == openapi()
    add_pod(homelab, machine)
    add_claim(homelab, machine)
    path = f"machines/homelab/{machine}"
    result, preview = alice.act(f"{path}/on"), alice.preview(f"{path}/auto")
    assert preview.json["pods"] == {"names": [f"homelab/on-{machine}"], "hidden": 0, "incomplete": ""}
    assert homelab.stored(machine).on
    assert alice.act(f"{path}/auto", {"revision": preview.json["revision"]}).status == 200
    assert homelab.stored(machine).on is None
    documents = {"ActionResult": result, "ActionPreview": preview, "Error": alice.act(f"{path}/return")}
    for name, response in (documents | {"Pool": alice.get("/api/v1/pool")}).items():
        jsonschema_rs.validate(
            {"components": description["components"], "$ref": f"#/components/schemas/{name}"}, response.json
        )


@pytest.mark.parametrize(
    ("spec", "effect"),
    [({}, "will be powered off when no pod mounts"), ({"shutdownPodSpec": None}, "no shutdown method")],
)
def test_off_for_a_standalone_machine_says_whether_it_is_powered_off(homelab, alice, machine, spec, effect):
    make_standalone(homelab, machine, **spec)
    text, url = alice.open_form(f"/dashboard/machines/homelab/{machine}/off")
    assert (effect in text, "Pods that are removed" in text) == (True, False)
    assert "is set to off" in alice.submit(url).text
