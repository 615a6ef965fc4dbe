"""Fixtures for tests of Kubernetes behaviour, which pass on both the embedded and a real API server."""

import pytest
from runtime_helpers import eventually
from sandbox_helpers.raw_http import RawHttpClient
from sandbox_helpers.widgets import crd_body, widget, widget_crd

from kube_sandbox.apimachinery.status import ApiStatusError

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


@pytest.fixture(scope="session")
def api(admin):
    return admin


@pytest.fixture(scope="session")
def install(api):
    """Return a function that creates a CRD and waits until it is served."""

    def create(body):
        made = api.create(CRDS, body)
        spec = made["spec"]
        path = f"/apis/{spec['group']}/v1/{spec['names']['plural']}"

        def served():
            conditions = api.get(f"{CRDS}/{made['metadata']['name']}")["status"].get("conditions") or []
            established = any(item["type"] == "Established" and item["status"] == "True" for item in conditions)
            return established and api.request("GET", path).status == 200

        eventually(served, 30, what=f"{path} is served")
        return made

    return create


@pytest.fixture(scope="session")
def define(install):
    """Like `install`, but build the CRD from the arguments of `widgets.definition`."""
    return lambda *arguments, **options: install(crd_body(*arguments, **options))


@pytest.fixture(scope="session")
def widgets_defined(install):
    install(widget_crd())


@pytest.fixture
def config_maps(namespace):
    return f"/api/v1/namespaces/{namespace}/configmaps"


@pytest.fixture
def widgets(namespace, widgets_defined):
    return f"/apis/test.example.dev/v1/namespaces/{namespace}/widgets"


@pytest.fixture(scope="session", name="widget")
def make_widget():
    return widget


@pytest.fixture(scope="session")
def wire(control_plane):
    """Return a raw HTTP client with administrator credentials."""
    return RawHttpClient(control_plane.kubeconfig)


@pytest.fixture
def retry_until_accepted():
    """Return a function that retries an action until the server accepts it and returns the result."""

    def wait(action, what):
        found = []

        def passes():
            try:
                found.append(action())
            except ApiStatusError:
                return False
            return True

        eventually(passes, 30, what=what)
        return found[0]

    return wait
