import contextlib
import secrets

import pytest
from browser_helpers import launch_chromium, open_window, sign_in_with_token
from sample_homelab import API_VERSION, SCHEDULE_VERSION, ZONE, SampleHomelab, serve_web_ui
from web_site import EVERYTHING, WebClient, create_user, serve_with_sign_in

from kube_sandbox.testing.backends import control_plane_from_env

LEFTOVERS = (
    ("NodeClaim", API_VERSION),
    ("NodeReclaim", API_VERSION),
    ("ScheduledMachine", SCHEDULE_VERSION),
    ("Pod", "v1"),
    ("Event", "v1"),
    ("Node", "v1"),
)


@pytest.fixture(scope="module")
def homelab():
    """A sample homelab. It needs its own control plane, because Nodes are cluster-scoped."""
    with control_plane_from_env() as plane:
        yield SampleHomelab(plane)


@pytest.fixture(scope="module")
def chromium():
    with launch_chromium() as browser:
        yield browser


@pytest.fixture
def origin(homelab, monkeypatch):
    # Data that takes longer to load is shown as unknown.
    monkeypatch.setattr("homelab_autoscaler.views.detail._REQUEST_TIME_LIMIT", 60)
    with serve_web_ui(homelab.plane.kubeconfig) as served:
        yield served


@pytest.fixture(scope="module")
def port(homelab):
    """The port of a web UI with sign-in."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("homelab_autoscaler.views.detail._REQUEST_TIME_LIMIT", 60)
        patch.setattr("homelab_autoscaler.web.controls.runner._CACHE_WAIT_SECONDS", 60)
        patch.setattr("homelab_autoscaler.web.controls.runner._REPEAT_SECONDS", 600)
        with serve_with_sign_in(homelab.plane) as served:
            yield served


@pytest.fixture(scope="module")
def alice_token(homelab):
    """The token of a user who may do everything."""
    return create_user(homelab.plane, "alice", EVERYTHING, namespace=None)


@pytest.fixture
def alice(port, alice_token):
    return WebClient(port, alice_token)


@pytest.fixture
def sign_in(chromium, port, alice_token):
    """Returns a function that opens the overview as alice or with a token, in a new window with the given options."""

    def open_overview(token=alice_token, **options):
        window = windows.enter_context(open_window(chromium, **options))
        return sign_in_with_token(window, port, token, "Live" if options.get("java_script_enabled", True) else "As of")

    with contextlib.ExitStack() as windows:
        yield open_overview


@pytest.fixture
def machine(homelab, alice):
    """The name of a new machine that is off and that the test may change. Its pool has the same name."""
    name = f"spare-{secrets.token_hex(3)}"
    homelab.put("Group", name, spec={"energy": {"timeZone": ZONE}})
    homelab.slot(name, pool=name)
    homelab.plane.eventually(lambda: f"menu/machine/homelab/{name}" in alice.get("/dashboard").text, "the row")
    homelab.plane.eventually(lambda: alice.preview(f"pools/homelab/{name}/freeze").status == 200, "the pool")
    yield name
    for kind, version in (("Node", API_VERSION), ("Group", API_VERSION), *LEFTOVERS):
        for item in homelab.plane.client.list(homelab.path(kind, version))["items"]:
            if name in item["metadata"]["name"]:
                homelab.remove(kind, item["metadata"]["name"], version)
