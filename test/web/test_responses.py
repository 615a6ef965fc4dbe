"""Responses of the web UI and the JSON API, tested without a browser."""

import json
import re
import shlex
import threading
from pathlib import Path
from unittest.mock import Mock
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import Request

import jsonschema_rs
import pytest
import yaml
from doc_snippets import DOCS, code_blocks
from sample_history import observe_requests
from sample_homelab import ZONE, open_url, read_url, serve_web_ui
from typer.testing import CliRunner

from homelab_api.core import Pod
from homelab_autoscaler.cli.commands import explain
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.operator import read_operator
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.web.standalone import standalone_source
from homelab_simulation.demo.processes import ChildProcesses

SCHEMA = json.loads((DOCS / "api-v1.schema.json").read_text())
PATHS = {"Summary": "summary", "Pool": "pool", "Machine": "machines/homelab/rack-1"}


def fetch_validated_documents(origin):
    for name, path in PATHS.items():
        document = read_url(f"{origin}/api/v1/{path}")
        jsonschema_rs.validate({"$defs": SCHEMA["$defs"], "$ref": f"#/$defs/{name}"}, document, validate_formats=True)
        assert (document["apiVersion"], document["at"][-1]) == ("v1", "Z")
        yield document


def kubeconfig_for_slots_only(homelab, user, *verbs):
    """Return a kubeconfig for a user who has the given verbs on slots and no other permissions."""
    rbac = "rbac.authorization.k8s.io"
    rules = [{"apiGroups": ["infra.homecluster.dev"], "resources": ["nodes"], "verbs": verbs}]
    homelab.put("Role", user, version=f"{rbac}/v1", rules=rules)
    role, subject = ({"apiGroup": rbac, "kind": kind, "name": user} for kind in ("Role", "User"))
    homelab.put("RoleBinding", user, version=f"{rbac}/v1", roleRef=role, subjects=[subject])
    user_api = homelab.plane.api(user)
    homelab.plane.eventually(
        lambda: user_api.request("GET", homelab.path("Node")).status == 200, "the role is in effect"
    )
    return homelab.plane.kubeconfig_of(user, namespace="homelab")


def wait_for_origin(homelab, children, dashboard):
    """Wait for the `dashboard` command to print its URL, open that URL to get the cookie, and return the origin."""
    url = homelab.plane.eventually(
        lambda: children.check() or re.search(r"(http://[^/]+)/\S+", dashboard.tail()), "a URL"
    )
    read_url(url[0])
    return url[1]


def test_status_and_dashboard_read_no_pods(homelab, monkeypatch):
    requests = observe_requests(monkeypatch, Pod)
    with connected(str(homelab.plane.kubeconfig)) as (client, _, clock):
        read_pool_snapshot(client, "homelab", clock)
        cache = standalone_source(client, "homelab", clock, Settings()).cache
    assert requests == []
    assert Pod not in {informer.kind for informer in cache.informers()}


@pytest.mark.slow
def test_json_matches_its_schema_and_the_status_command(origin, homelab):
    summary, pool, machine = fetch_validated_documents(origin)
    counted = {
        "machines": 7,
        "on": 3,
        "off": 3,
        "claimed": 3,
        "free": 1,
        "exhausted": 1,
        "problemCount": 1,
        "watts": 330,
    }
    assert summary.items() >= (counted | {"timeZone": ZONE, "energySource": "estimated", "stale": False}).items()
    assert summary["costToday"] == pytest.approx(0.32 * summary["kwhToday"])
    assert not re.search("rack|desk|homelab|builds", json.dumps(summary))
    with connected(str(homelab.plane.kubeconfig)) as (client, _, clock):
        status = [
            (view.slot, view.mode, view.reason)
            for view in summarize_slots(read_pool_snapshot(client, "homelab", clock))
        ]
    assert [(one["name"], one["mode"], one["message"]) for one in pool["machines"]] == status
    assert [job["message"] for job in machine["jobs"]] == ["on: the BMC reports power on"]
    assert [(boot["seconds"], boot["ready"]) for boot in machine["boots"]] == [(90, True)] * 3
    assert read_url(f"{origin}/api/v1/schema") == SCHEMA
    for path in ("api/v1/machines/homelab/x", "api/v1/x", "dashboard/machines/x", "dashboard/static/../site.py"):
        with pytest.raises(HTTPError, match="404") as error:
            read_url(f"{origin}/{path}")
        error.value.close()


def test_documented_homepage_snippet_finds_its_values(origin):
    (homepage,) = (yaml.safe_load(text) for text in code_blocks("guides/web-ui.md", "yaml") if "customapi" in text)
    widget = homepage[0]["Homelab"][0]["Machines"]["widget"]
    response = read_url(origin + urlsplit(widget["url"]).path)
    assert [type(response[mapping["field"]]) in {int, float} for mapping in widget["mappings"]] == [True] * 4


@pytest.mark.exhaustive
def test_dashboard_shows_resources_that_the_user_cannot_list_as_unknown(homelab, tmp_path):
    with ChildProcesses(tmp_path) as children:
        dashboard = children.start(
            "desk", ["dashboard", f"--kubeconfig={kubeconfig_for_slots_only(homelab, 'guest', 'list', 'watch')}"]
        )
        url = wait_for_origin(homelab, children, dashboard)
        summary, pool, machine = fetch_validated_documents(url)
        assert summary["machines"] == 7
        assert {summary[name] for name in ("on", "off", "claimed", "free", "problemCount", "kwhToday")} == {None}
        assert {pool[name] for name in ("events", "reclaims", "schedules")} == {None}
        assert {machine[name] for name in ("explanation", "jobs", "claims")} == {None}
        assert machine["machine"]["message"].startswith("requested by pod"), "the slot lists its requests"
        assert len(pool["leftOut"]) == 7
        for text in (dashboard.tail(), read_url(url), read_url(f"{url}/dashboard/machines/homelab/rack-1")):
            assert f": {', '.join(pool['leftOut'])}" in text
        with open_url(f"{url}/dashboard/stream") as stream:
            assert stream.readline() == b"event: change\n"
            dashboard.process.terminate()
            assert dashboard.process.wait(60) == 0


def test_resources_that_cannot_be_watched_are_reported_as_stale(homelab):
    with serve_web_ui(kubeconfig_for_slots_only(homelab, "lister", "list")) as origin:
        homelab.plane.eventually(lambda: read_url(f"{origin}/api/v1/summary")["stale"], "stale")
        homelab.plane.eventually(lambda: "may be out of date" in read_url(origin), "a warning")


@pytest.mark.parametrize(("leading", "is_running"), [(None, False), (False, False), (True, True)])
def test_expired_lease_is_reported_except_by_the_leader_and_is_read_once(homelab, monkeypatch, leading, is_running):
    check = Mock(wraps=read_operator)
    monkeypatch.setattr("homelab_autoscaler.web.source.read_operator", check)
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 600)
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_TIME_LIMIT", 60)
    with homelab.stopped_operator(), serve_web_ui(homelab.plane.kubeconfig, leading=leading) as origin:
        assert {document["operatorRunning"] for document in fetch_validated_documents(origin)} == {is_running}
        for page in map(read_url, (origin, f"{origin}/dashboard/machines/homelab/rack-1")):
            assert ("The operator is not running" not in page, "data is current" in page) == (is_running, False)
    assert check.call_count == (0 if leading else 1)


def test_operator_warning_stays_while_the_lease_cannot_be_read(homelab, origin, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.source._OPERATOR_CHECK_INTERVAL", 0)
    url, check = f"{origin}/api/v1/{PATHS['Machine']}", Mock(side_effect=ApiError("unavailable", status=503))
    with homelab.stopped_operator():
        homelab.plane.eventually(lambda: not read_url(url)["operatorRunning"], "the warning")
    monkeypatch.setattr("homelab_autoscaler.web.source.read_operator", check)
    assert (read_url(url)["operatorRunning"], check.called) == (False, True)


def test_change_streams_one_row_and_update_thread_runs_only_with_clients(homelab):
    def running():
        return [thread for thread in threading.enumerate() if thread.name == "web-ui/live"]

    with homelab.temporary_slot() as slot, serve_web_ui(homelab.plane.kubeconfig) as origin:
        read_url(origin)
        assert not running()
        with open_url(f"{origin}/dashboard/stream") as one, open_url(f"{origin}/dashboard/stream") as other:
            rows = []
            # At the start of a minute all rows are rendered, so try several times.
            for word in ("first word", "second word", "third word"):
                homelab.set_problem_condition(slot, word)
                (received,) = {next(line for line in stream if word.encode() in line) for stream in (one, other)}
                rows.append(
                    [key for key in json.loads(received.removeprefix(b"data: "))["parts"] if key.startswith("row/")]
                )
            assert ["row/homelab/visitor"] in rows
            assert len(running()) == 1
        homelab.plane.eventually(lambda: not running(), "the thread ends")


@pytest.mark.exhaustive
def test_copyable_commands_include_the_kubeconfig_and_context(homelab, tmp_path):
    config = yaml.safe_load(Path(homelab.plane.kubeconfig).read_text("utf-8"))
    config["contexts"].append(config["contexts"][0] | {"name": "it's $(mine)"})
    file = tmp_path / "other cluster"
    file.write_text(yaml.safe_dump(config))
    flags = ["-n", "homelab", f"--kubeconfig={file}", "--context=it's $(mine)"]
    with ChildProcesses(tmp_path) as children:
        dashboard = children.start("desk", ["dashboard", "--address=127.0.0.1:0", *flags])
        machine = read_url(f"{wait_for_origin(homelab, children, dashboard)}/api/v1/{PATHS['Machine']}")
    commands = [shlex.split(action["command"]) for action in machine["explanation"]["actions"]]
    assert commands == [["homelab-autoscaler", verb, "rack-1", *flags] for verb in ("on", "off")]


@pytest.mark.exhaustive
@pytest.mark.parametrize("at", ["9999-12-31T23:59:59-12:00", "0001-01-01T00:00:01+12:00"])
def test_extreme_timestamps_in_one_slot_do_not_break_any_page(homelab, at):
    last = {"phase": "failed", "attempt": 9, "lastFailureAt": at}
    forged = {"lastClaim": last, "lastTransitionTime": at, "recentTransitions": [{"at": at, "to": "off"}]}
    forged |= {"displayStatusSince": at, "displayStatusHistory": [{"at": at, "to": "Off"}]}
    with homelab.temporary_slot() as slot:
        homelab.report("Node", slot, forged)
        with serve_web_ui(homelab.plane.kubeconfig) as origin:
            for path in ("", f"dashboard/machines/homelab/{slot}", "api/v1/pool", f"api/v1/machines/homelab/{slot}"):
                assert slot in str(read_url(f"{origin}/{path}"))


def test_schedule_follows_its_provider_only_while_it_is_enabled(homelab):
    version = "5spot.finos.org/v1beta1"
    for name, enabled in (("on", True), ("off", False)):
        reference = {"apiVersion": "spotschedules.5spot.finos.org/v1", "kind": "Switch", "name": name}
        spec = {"slotRef": {"name": "nowhere"}, "schedule": reference, "enabled": enabled}
        status = {"spotSchedule": {"resolved": True, "active": True}}
        homelab.put("ScheduledMachine", name, status, version=version, spec=spec)
    try:
        with serve_web_ui(homelab.plane.kubeconfig) as origin, open_url(origin) as response:
            page = response.read().decode()
    finally:
        for name in ("on", "off"):
            homelab.remove("ScheduledMachine", name, version)
    assert re.findall(r"(\w+), follows Switch &#34;(\w+)", page) == [("open", "on")]


def test_power_cut_has_a_banner_on_both_pages(origin, homelab):
    pages = (origin, f"{origin}/dashboard/machines/homelab/rack-4")
    assert not any("Power cut" in read_url(page) for page in pages)
    with homelab.power_cut():
        for page in pages:
            homelab.plane.eventually(
                lambda page=page: "Power cut in pool rack: on battery, 73% charge" in read_url(page), "the banner"
            )
        summary, pool, machine = fetch_validated_documents(origin)
        assert (summary["free"], pool["groups"][0]["ups"]) == (0, machine["ups"])
        assert machine["ups"]["nextChange"]["at"] == homelab.ago(-2 / 60)


def test_user_who_may_only_read_a_pod_gets_a_partial_explanation(homelab):
    rbac, user = "rbac.authorization.k8s.io", "tenant"
    homelab.put(
        "Role", user, version=f"{rbac}/v1", rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]
    )
    role, subject = ({"apiGroup": rbac, "kind": kind, "name": user} for kind in ("Role", "User"))
    homelab.put("RoleBinding", user, version=f"{rbac}/v1", roleRef=role, subjects=[subject])
    status = {"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}
    homelab.put("Pod", "waiting", status, version="v1", spec={"containers": [{"name": "c", "image": "app"}]})
    arguments = ["pod/homelab/waiting", f"--kubeconfig={homelab.plane.kubeconfig_of(user, namespace='default')}"]
    output = homelab.plane.eventually(
        lambda: CliRunner().invoke(explain.app, arguments).stdout, "the role is in effect"
    )
    assert "Forbidden: The pod cannot be compared with the machines" in output
    assert "kubectl describe pod waiting -n homelab" in output


@pytest.mark.slow
def test_web_ui_without_sign_in_has_no_buttons_and_rejects_actions(origin):
    assert 'class="button"' not in read_url(origin)
    request = Request(f"{origin}/api/v1/machines/homelab/rack-4/on", b"{}", {"Content-Type": "application/json"})
    with pytest.raises(HTTPError, match="403") as error:
        open_url(request)
    with error.value:
        assert "read-only" in json.load(error.value)["error"]


def test_overview_names_a_pending_pod_once_and_has_no_claim_names_or_unused_statuses(origin, homelab):
    def set_wake_on_demand(spec, status):
        for pool in ("rack", "workstations"):
            homelab.plane.client.patch(f"{homelab.path('Group')}/{pool}", {"spec": {"wakeOnDemand": spec}})
            homelab.report("Group", pool, {"wakeOnDemand": status})

    set_wake_on_demand({}, {"unservedPods": 1, "firstUnservedPod": "ai/huge"})
    try:
        homelab.plane.eventually(lambda: read_url(origin).count("wake on demand") == 2, "both pools")
        homelab.plane.eventually(lambda: read_url(origin).count("pending pod ai/huge") == 1, "the pod")
        page = read_url(origin)
    finally:
        set_wake_on_demand(None, None)
        homelab.plane.eventually(lambda: "wake on demand" not in read_url(origin), "the original pools")
    assert "rack-1-7f4b9c00" not in page
    legend = page.partition('id="legend"')[2].partition("</p>")[0]
    assert ("Reclaimed" in legend, "Problem" in legend) == (True, False)
