"""The history and the monthly energy in the pages and the JSON API."""

import re
from datetime import timedelta
from html import unescape

import jsonschema_rs
import pytest
from sample_history import TV, boot, month, months_ago, observe_requests, store_history
from sample_homelab import API_VERSION, INJECTION_PAYLOAD, read_url, serve_web_ui
from typer.testing import CliRunner
from web_site import READ, WebClient, create_user

from homelab_api import names
from homelab_api.v2alpha1 import NodeHistory
from homelab_api.v2alpha1.history import History
from homelab_autoscaler.cli.app import app
from homelab_autoscaler.web.api import schema

pytestmark = pytest.mark.any_control_plane

PATHS = (
    "/dashboard/history/homelab/rack-4",
    "/dashboard/energy",
    "/api/v1/machines/homelab/rack-4/history",
    "/api/v1/machines/homelab/rack-4/energy",
    "/api/v1/energy",
)


@pytest.fixture(scope="module", autouse=True)
def earlier_month(homelab):
    """Store the same history for rack-4 and six deleted machines, and return the month that they have."""
    name, start = months_ago(homelab.now, 3), homelab.now - timedelta(days=5)
    boots = [boot(start, TV, (30, INJECTION_PAYLOAD), (10,))]
    history = History(since=start, boots=boots, months=[month(name, 10, 20, 0.5)], pool="rack")
    for machine in ("rack-4", *(f"gone-{index}" for index in range(6))):
        store_history(homelab.plane, machine, history)
    return name


@pytest.fixture
def requests(monkeypatch):
    return observe_requests(monkeypatch, NodeHistory)


def test_api_serves_boots_and_months_that_match_the_schema(alice, earlier_month):
    history, own, everything = (alice.get(path).json for path in PATHS[2:])

    for body, definition in ((history, "History"), (own, "Energy"), (everything, "Energy")):
        jsonschema_rs.validate({"$defs": schema()["$defs"], "$ref": f"#/$defs/{definition}"}, body)
    assert (history["boots"][0]["wokenBy"], history["boots"][0]["idleSeconds"]) == (TV, 600)
    first_months = [report["months"][0] for report in (own, everything)]
    assert [(it["month"], it["total"]["savedCost"]) for it in first_months] == [
        (earlier_month, 10),
        (earlier_month, 70),
    ]


def test_deleted_machine_keeps_its_history_and_an_unknown_one_is_not_found(alice):
    assert alice.get("/api/v1/machines/homelab/gone-1/history").json["deleted"] is True
    assert "This machine has been removed." in alice.get("/dashboard/history/homelab/gone-1").text
    for name in ("nothing", "A%20b%3F", "x" * 300):
        assert alice.get(f"/api/v1/machines/homelab/{name}/history").status == 404


def test_history_page_escapes_names_and_uses_a_known_time_zone(alice):
    page = alice.get(f"{PATHS[0]}?timeZone=Asia/Tokyo").text

    assert ("<img src=//evil" in page, "<img src=//evil" in unescape(page)) == (False, True)
    assert "Time zone: Asia/Tokyo" in page
    assert "Time zone: Europe/Berlin" in alice.get(f"{PATHS[0]}?timeZone=../etc/passwd").text


def test_live_pages_read_no_history_and_a_history_page_reads_only_its_own(requests, origin):
    for path in ("/dashboard", "/dashboard/machines/homelab/rack-4", PATHS[0]):
        assert "rack-4" in read_url(origin + path)

    assert requests == [("get", NodeHistory, "rack-4")]


def test_months_are_listed_in_small_pages_and_then_cached(requests, origin):
    assert re.search(r"<b>70\.00\sEUR</b>", read_url(f"{origin}/dashboard/energy"))
    assert read_url(f"{origin}/api/v1/energy")["months"]

    assert requests == [("list", NodeHistory, "")] * 2


def test_user_without_permission_for_histories_sees_machines_but_no_history(homelab, port, alice):
    machines_only = {**READ, "resources": ["nodes"]}
    user = WebClient(port, create_user(homelab.plane, "present-only", machines_only))

    assert user.get("/dashboard/machines/homelab/rack-4").status == 200
    for path in PATHS:
        assert alice.get(path).status == 200
        response = user.get(path)
        assert (response.status, "list nodehistories" in response.text) == (403, True)


def test_months_cover_only_the_namespaces_of_the_user(homelab, port, alice, request):
    homelab.plane.client.create("/api/v1/namespaces", {"metadata": {"name": "attic"}})
    group = {"apiVersion": API_VERSION, "kind": "Group", "metadata": {"name": "loft"}, "spec": {}}
    groups = f"/apis/{API_VERSION}/namespaces/attic/groups"
    homelab.plane.client.create(groups, group)
    request.addfinalizer(lambda: homelab.plane.client.delete(f"{groups}/loft"))
    neighbor = WebClient(port, create_user(homelab.plane, "neighbor", READ, namespace="attic"))
    homelab.plane.eventually(lambda: neighbor.get("/api/v1/energy").status == 200, "the pool")

    assert alice.get("/api/v1/energy").json["months"]
    assert neighbor.get("/api/v1/energy").json["months"] == []
    assert neighbor.get(PATHS[2]).status == 403


def test_time_since_the_operator_has_stopped_is_unknown(homelab):
    kubeconfig = homelab.plane.kubeconfig
    with homelab.stopped_operator(), serve_web_ui(kubeconfig) as origin:
        gaps = read_url(origin + PATHS[2])["gaps"]
        answer = CliRunner().invoke(app, ["history", "rack-4", "--at", "10m", "--kubeconfig", str(kubeconfig)]).stdout

    assert [(gap["cause"], gap["end"]) for gap in gaps] == [("OperatorDown", None)]
    assert "because the operator was not running" in answer


def test_unreadable_history_is_reported_with_its_fix(homelab, alice):
    path = store_history(homelab.plane, "rack-5", History(), annotations={names.ANNOTATION_FORMAT: "999"})

    page = alice.get("/dashboard/history/homelab/rack-5")

    homelab.plane.client.delete(path)
    assert (page.status, "delete nodehistory rack-5</code>" in page.text) == (200, True)
