"""A user sees only the namespaces that they may read, and only the buttons that they may use."""

import pytest
from http_helpers import open_response
from installed.cluster import ROOT
from sample_homelab import API_VERSION
from web_site import EVERYTHING, RBAC, READ, WebClient, create_user, serve_with_sign_in

from homelab_autoscaler.web.auth.user import Reviewer
from homelab_autoscaler.web.controls.table import CONTROLS
from homelab_autoscaler.web.streams import RELOAD
from kube_sandbox.testing.backends import control_plane_from_env

pytestmark = pytest.mark.any_control_plane

ATTIC = f"/apis/{API_VERSION}/namespaces/attic"


@pytest.fixture(scope="module")
def neighbor(homelab, port):
    """A user who may do everything in the namespace "attic", which has one machine, and nothing elsewhere."""
    client = homelab.plane.client
    client.create("/api/v1/namespaces", {"metadata": {"name": "attic"}})
    scripts = {"startupPodSpec": {"image": "power"}, "shutdownPodSpec": {"image": "power"}}
    slot = {"apiVersion": API_VERSION, "kind": "Node", "metadata": {"name": "loft-1"}}
    client.create(f"{ATTIC}/nodes", slot | {"spec": {"kubernetesNodeName": "loft-1", **scripts}})
    user = WebClient(port, create_user(homelab.plane, "neighbor", EVERYTHING, namespace="attic"))
    homelab.plane.eventually(lambda: "loft-1" in user.get("/dashboard").text, "the machine")
    return user


def test_pages_and_totals_cover_only_readable_namespaces_despite_caches(alice, neighbor, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.api._CACHE_TIME_FACTOR", 1e6)
    for path in ("/dashboard", "/api/v1/pool"):
        assert "rack-1" in alice.get(path).text
        text = neighbor.get(path).text
        assert "loft-1" in text
        assert [word for word in ("rack-", "desk-", "builds", "steam", "workstations", "EUR") if word in text] == []
    totals = [user.get("/api/v1/summary").json for user in (alice, neighbor)]
    assert [(summary["machines"], summary["claimed"], summary["currency"]) for summary in totals] == [
        (8, 3, "EUR"),
        (1, 0, None),
    ]


@pytest.mark.parametrize("prefix", ["/dashboard", "/api/v1"])
def test_unreadable_namespace_does_not_reveal_which_machines_exist(alice, neighbor, prefix):
    assert alice.get(f"{prefix}/machines/homelab/rack-1").status == 200
    for path in ("homelab/rack-1", "homelab/nothing", "nowhere/nothing", "homelab/rack-1/auto"):
        assert neighbor.get(f"{prefix}/machines/{path}").status == 403
    assert neighbor.get(f"{prefix}/machines/attic/rack-1").status == 404


def test_invalid_namespace_causes_no_review_that_would_be_cached(neighbor, monkeypatch):
    reviewed, review = [], Reviewer.review
    monkeypatch.setattr(Reviewer, "review", lambda *arguments: reviewed.append(arguments[2]) or review(*arguments))
    for namespace in ("x" * 64, "X" * 63, "y" * 63):
        assert neighbor.get(f"/api/v1/machines/{namespace}/m").status == 403
    assert [access.namespace for access in reviewed if access != "/dashboard"] == ["y" * 63]


def test_stream_has_only_the_changes_of_readable_namespaces(homelab, port, alice, neighbor):
    with (
        open_response(port, "/dashboard/stream", alice.headers) as everything,
        open_response(port, "/dashboard/stream", neighbor.headers) as attic,
    ):
        homelab.set_problem_condition("rack-5", "a private matter", "Exhausted")
        next(line for line in everything if b"a private matter" in line)
        homelab.plane.client.patch(f"{ATTIC}/nodes/loft-1/status", {"status": {"displayStatus": "Stopping"}})
        for line in attic:
            assert b"rack-" not in line
            if b"status Stopping" in line:
                break
        else:
            pytest.fail("the stream ended without the change")


def test_user_who_loses_their_role_is_told_which_role_they_need(homelab, port, neighbor, monkeypatch):
    monkeypatch.setattr("homelab_autoscaler.web.auth.user.REVIEW_CACHE_SECONDS", 0)
    user = WebClient(port, create_user(homelab.plane, "former", READ))
    assert "rack-1" in user.get("/dashboard").text
    with open_response(port, "/dashboard/stream", user.headers) as stream:
        homelab.remove("RoleBinding", "former", f"{RBAC}/v1")
        homelab.plane.eventually(lambda: user.get("/dashboard").status == 403, "the denial")
        homelab.set_problem_condition("rack-5", "causes a refresh", "Exhausted")
        assert stream.read().endswith(RELOAD)
    for path in ("/dashboard", "/dashboard/stream", "/api/v1/summary", "/api/v1/pool"):
        response = user.get(path)
        assert (response.status, "homelab-autoscaler-viewer" in response.text) == (403, True)


@pytest.mark.slow
def test_stream_needs_a_role_also_before_the_first_pool_exists():
    with control_plane_from_env() as plane:
        plane.install_crds(ROOT / "config/crd/bases")
        plane.client.create("/api/v1/namespaces", {"metadata": {"name": "homelab"}})
        with serve_with_sign_in(plane) as port:
            for name, namespace, status in (("tenant", "default", 403), ("cluster-viewer", None, 200)):
                user = WebClient(port, create_user(plane, name, READ, namespace=namespace))
                with open_response(port, "/dashboard/stream", user.headers) as stream:
                    assert stream.status == status


def test_viewer_sees_commands_instead_of_buttons_and_cannot_act(homelab, port, alice):
    viewer = WebClient(port, create_user(homelab.plane, "viewer", READ))
    for path in ("/dashboard", "/dashboard/machines/homelab/rack-1"):
        assert ["formaction" in user.get(path).text for user in (alice, viewer)] == [True, False]
        assert "This needs the role operator" in viewer.get(path).text
    assert "homelab-autoscaler auto rack-2" in viewer.get("/dashboard/machines/homelab/rack-2").text
    objects = {"machines": "rack-2", "pools": "rack", "schedules": "builds"}
    for control in CONTROLS:
        path = control.path.format(namespace="homelab", name=objects[control.target.collection])
        responses = (viewer.act(path[1:]), viewer.preview(path[1:]), viewer.submit(f"/dashboard{path}"))
        assert [response.status for response in responses] == [403] * 3, path
