"""What the page's server says, without a browser."""

import json
import re
import shlex
import threading
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlsplit

import jinja2
import jsonschema_rs
import pytest
import yaml
from pages import DOCS, blocks
from shown import ZONE, opened, page_of, read

from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.facts.snapshot import take
from homelab_autoscaler.facts.why import slot_views
from homelab_simulation.demo.processes import Children

SCHEMA = json.loads((DOCS / "api-v1.schema.json").read_text())
PATHS = {"Summary": "summary", "Pool": "pool", "Machine": "machines/homelab/rack-1"}


def documents(origin):
    for name, path in PATHS.items():
        found = read(f"{origin}/api/v1/{path}")
        jsonschema_rs.validate({"$defs": SCHEMA["$defs"], "$ref": f"#/$defs/{name}"}, found, validate_formats=True)
        assert (found["apiVersion"], found["at"][-1]) == ("v1", "Z")
        yield found


def allowed(homelab, user, *verbs):
    """A kubeconfig for slots alone."""
    rbac = "rbac.authorization.k8s.io"
    rules = [{"apiGroups": ["infra.homecluster.dev"], "resources": ["nodes"], "verbs": verbs}]
    homelab.put("Role", user, version=f"{rbac}/v1", rules=rules)
    role, subject = ({"apiGroup": rbac, "kind": kind, "name": user} for kind in ("Role", "User"))
    homelab.put("RoleBinding", user, version=f"{rbac}/v1", roleRef=role, subjects=[subject])
    asker = homelab.plane.api(user)
    homelab.plane.eventually(lambda: asker.request("GET", homelab.path("Node")).status == 200, "the role counts")
    return homelab.plane.kubeconfig_of(user, namespace="homelab")


def announced(homelab, children, desk):
    """The origin of a `dashboard`."""
    told = homelab.plane.eventually(lambda: children.check() or re.search(r"http://[^/]+(?=/)", desk.tail()), "a URL")
    return told[0]


def test_the_json_follows_its_schema_and_says_what_status_says(origin, homelab):
    summary, pool, machine = documents(origin)
    counted = {"machines": 7, "on": 3, "off": 3, "wanted": 3, "free": 1, "exhausted": 1, "refusing": 1, "watts": 330}
    assert summary.items() >= (counted | {"timeZone": ZONE, "energySource": "declared", "stale": False}).items()
    assert summary["costToday"] == pytest.approx(0.32 * summary["kwhToday"])
    assert not re.search("rack|desk|homelab|builds", json.dumps(summary))
    with connected(str(homelab.plane.kubeconfig)) as (client, _, clock):
        status = [(view.slot, view.power, view.why) for view in slot_views(take(client, "homelab", clock))]
    assert [(one["name"], one["power"], one["why"]) for one in pool["machines"]] == status
    assert [job["end"] for job in machine["jobs"]] == ["on: the BMC shows it on"]
    assert [(boot["seconds"], boot["ready"]) for boot in machine["boots"]] == [(90, True)] * 3
    assert read(f"{origin}/api/v1/schema") == SCHEMA
    for path in ("api/v1/machines/homelab/x", "api/v1/x", "dashboard/machines/x", "dashboard/static/../site.py"):
        with pytest.raises(HTTPError, match="404") as refused:
            read(f"{origin}/{path}")
        refused.value.close()


def test_the_snippets_for_home_assistant_and_homepage_find_their_numbers(origin):
    loader = type("Loader", (yaml.SafeLoader,), {})
    loader.add_constructor("!secret", lambda *_: "")
    assistant, homepage = (yaml.load(text, loader) for text in blocks("page.md", "yaml"))
    (rest,) = assistant["rest"]
    answer = read(origin + urlsplit(rest["resource"]).path)

    def value(template, said):
        return jinja2.Template(template, undefined=jinja2.StrictUndefined).render(value_json=said)

    for sensor in rest["sensor"]:
        assert float(value(sensor["value_template"], answer)) > 0
        assert [value(sensor["availability"], said) for said in (answer, dict.fromkeys(answer))] == ["True", "False"]
        assert (sensor["state_class"] == "total_increasing") == ("energyKWhTotal" in sensor["value_template"])
    widget = homepage[0]["Homelab"][0]["Machines"]["widget"]
    answer = read(origin + urlsplit(widget["url"]).path)
    assert [type(answer[mapping["field"]]) in {int, float} for mapping in widget["mappings"]] == [True] * 4


@pytest.mark.slow
def test_at_a_desk_what_may_not_be_listed_is_unknown_and_said(homelab, tmp_path):
    with Children(tmp_path) as children:
        desk = children.start("desk", ["dashboard", f"--kubeconfig={allowed(homelab, 'guest', 'list', 'watch')}"])
        told = announced(homelab, children, desk)
        summary, pool, machine = documents(told)
        assert summary["machines"] == 7
        assert {summary[name] for name in ("on", "off", "wanted", "free", "refusing", "kwhToday")} == {None}
        assert {pool[name] for name in ("events", "reclaims", "schedules")} == {None}
        assert {machine[name] for name in ("facts", "jobs", "claims")} == {None}
        assert (machine["machine"]["power"], machine["machine"]["why"]) == (None, "who asked for it was not read")
        assert len(pool["leftOut"]) == 8
        for text in (desk.tail(), read(told), read(f"{told}/dashboard/machines/homelab/rack-1")):
            assert f"since you cannot list them: {', '.join(pool['leftOut'])}" in text
        with opened(f"{told}/dashboard/stream") as stream:
            assert stream.readline() == b"event: change\n"
            desk.process.terminate()
            assert desk.process.wait(60) == 0


def test_what_cannot_be_watched_is_said_to_be_old(homelab):
    with page_of(allowed(homelab, "lister", "list")) as origin:
        homelab.plane.eventually(lambda: read(f"{origin}/api/v1/summary")["stale"], "stale")
        homelab.plane.eventually(lambda: "may be old" in read(origin), "a warning")


def test_a_change_is_one_row_for_all_and_nothing_runs_without_a_reader(homelab):
    def running():
        return [thread for thread in threading.enumerate() if thread.name == "page/live"]

    with homelab.visitor() as slot, page_of(homelab.plane.kubeconfig) as origin:
        read(origin)
        assert not running()
        with opened(f"{origin}/dashboard/stream") as one, opened(f"{origin}/dashboard/stream") as other:
            rows = []
            for word in ("first word", "second word", "third word"):  # A new minute renders all rows.
                homelab.trouble(slot, word)
                (heard,) = {next(line for line in stream if word.encode() in line) for stream in (one, other)}
                rows.append([key for key in json.loads(heard[6:])["parts"] if key.startswith("row/")])
            assert ["row/homelab/visitor"] in rows
            assert len(running()) == 1
        homelab.plane.eventually(lambda: not running(), "the thread ends")


@pytest.mark.slow
def test_a_command_to_copy_names_the_cluster_that_is_shown(homelab, tmp_path):
    config = yaml.safe_load(Path(homelab.plane.kubeconfig).read_text("utf-8"))
    config["contexts"].append(config["contexts"][0] | {"name": "it's $(mine)"})
    (file := tmp_path / "other cluster").write_text(yaml.safe_dump(config))
    flags = ["-n", "homelab", f"--kubeconfig={file}", "--context=it's $(mine)"]
    with Children(tmp_path) as children:
        desk = children.start("desk", ["dashboard", "--address=127.0.0.1:0", *flags])
        lines = read(f"{announced(homelab, children, desk)}/api/v1/{PATHS['Machine']}")["commands"]
    wanted = [["homelab-autoscaler", verb, "rack-1", *flags] for verb in ("unclaim", "explain")]
    assert [shlex.split(line) for line in lines] == wanted


@pytest.mark.parametrize("at", ["9999-12-31T23:59:59-12:00", "0001-01-01T00:00:01+12:00"])
def test_one_slot_with_instants_at_the_end_of_the_calendar_takes_no_page_away(homelab, at):
    last = {"phase": "failed", "attempt": 9, "streakAt": at}
    forged = {"lastClaim": last, "lastTransitionTime": at, "recentTransitions": [{"at": at, "to": "off"}]}
    with homelab.visitor() as slot:
        homelab.report("Node", slot, forged)
        with page_of(homelab.plane.kubeconfig) as origin:
            for path in ("", f"dashboard/machines/homelab/{slot}", "api/v1/pool", f"api/v1/machines/homelab/{slot}"):
                assert slot in str(read(f"{origin}/{path}"))
