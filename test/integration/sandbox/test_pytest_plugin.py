"""Tests of the pytest plugin as used from another project."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from kube_sandbox.apiserver import ApiServerOptions, ApiStatusError, Fault
from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.testing import WriteLogView, running_api_server
from kube_sandbox.testing.backends import ASSETS_ENV, KUBECONFIG_ENV, existing_control_plane
from kube_sandbox.testing.hosted import HostedControlPlane

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.timeout(300)  # Most tests start a nested pytest session.
ROOT = Path(__file__).parents[3]
PAGES = [ROOT / "docs/contributing/test-your-own-operator.md", ROOT / "sandbox" / "README.md"]
BLOCK = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)


@pytest.fixture
def project(pytester, monkeypatch):
    """Return an empty project that uses the embedded control plane by default."""
    monkeypatch.delenv(ASSETS_ENV, raising=False)
    monkeypatch.delenv(KUBECONFIG_ENV, raising=False)
    return pytester


@pytest.fixture
def existing_cluster(tmp_path):
    """Start a cluster with its own controllers and return its kubeconfig."""
    simulators = SimulatorOptions(host_node=False)
    options = ControlPlaneOptions(server=ApiServerOptions(rbac=True), simulators=simulators)
    with HostedControlPlane(options) as running:
        yield running.write_kubeconfig(tmp_path / "kubeconfig")


@pytest.mark.exhaustive
def test_importing_plugin_does_not_import_control_plane():
    report = (
        "import sys, pytest; before = set(sys.modules); import kube_sandbox.pytest_plugin; "
        "print(*sorted(set(sys.modules) - before))"
    )
    done = subprocess.run([sys.executable, "-c", report], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["kube_sandbox", "kube_sandbox.pytest_plugin"]


@pytest.mark.exhaustive
def test_documented_examples_pass_in_parallel_without_warnings(project):
    blocks = [block for page in PAGES for block in BLOCK.findall(page.read_text(encoding="utf-8"))]
    project.makepyfile(**{f"test_{number}": block for number, block in enumerate(blocks)})
    result = project.runpytest_subprocess("-W", "error", "-n", "2", "--strict-markers")
    result.assert_outcomes(passed=sum(block.count("def test_") for block in blocks))


@pytest.mark.exhaustive
def test_fault_that_never_fires_fails_the_test(project):
    project.makepyfile(
        """
        from kube_sandbox.apiserver import Fault

        def test_nothing(faults):
            faults.add(Fault(kind="conflict", resource="secret"))  # they are called secrets
        """
    )
    result = project.runpytest_subprocess()
    result.assert_outcomes(passed=1, errors=1)
    result.stdout.fnmatch_lines(["an injected fault was never triggered: *resource='secret'*"])


@pytest.mark.exhaustive
def test_kubernetes_since_skips_before_fixture_setup(project):
    project.makepyfile(
        """
        import pytest

        since = pytest.mark.kubernetes_since

        @pytest.fixture(scope="session")
        def refused(control_plane):
            raise RuntimeError

        @since("1.100")
        def test_later(refused):
            pass

        @pytest.mark.parametrize("it", [0, *(pytest.param(it, marks=since(it)) for it in ("1.36", "1.37", 1.30))])
        def test_each_by_itself(control_plane, it):
            pass
        """
    )
    result = project.runpytest_subprocess("-rs", "--strict-markers")
    result.assert_outcomes(passed=2, skipped=2, errors=1)
    result.stdout.fnmatch_lines(
        ["kubernetes_since got (1.3,): give*", "*requires Kubernetes 1.37 or later, but this is 1.36"]
    )


def test_active_fault_does_not_block_namespace_cleanup(control_plane, faults):
    with control_plane.namespace() as name:
        broken = faults.add(Fault(kind="error", code=503))
        with pytest.raises(ApiStatusError, match="injected fault"):
            control_plane.client.get("/api/v1/nodes")
    broken.remove()
    assert control_plane.client.request("GET", f"/api/v1/namespaces/{name}").status == 404
    assert broken.hits == 1


def test_write_log_overflow_raises_error():
    maps = "/api/v1/namespaces/default/configmaps"
    with running_api_server(options=ApiServerOptions(write_log_size=2)) as server:
        server.client().create(maps, {"metadata": {"name": "before"}})
        written = WriteLogView(server)
        for name in ("a", "b"):
            server.client().create(maps, {"metadata": {"name": name}})
        assert [write.name for write in written] == ["a", "b"]
        server.client().create(maps, {"metadata": {"name": "c"}})
        with pytest.raises(RuntimeError, match="keeps 2 writes, and this test made more"):
            written.select("create")


@pytest.mark.exhaustive
def test_existing_cluster_is_cleaned_up_and_embedded_only_fixtures_fail(project, existing_cluster, monkeypatch):
    project.makepyfile(
        """
        def test_anywhere(cluster, namespace):
            maps = f"/api/v1/namespaces/{namespace}/configmaps"
            cluster.client.create(maps, {"metadata": {"name": "mine"}})
            roles = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}"
            rule = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}
            cluster.client.create(f"{roles}/roles", {"metadata": {"name": "reader"}, "rules": [rule]})
            binding = {
                "metadata": {"name": "readers"},
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "reader"},
                "subjects": [{"kind": "Group", "name": "readers"}],
            }
            cluster.client.create(f"{roles}/rolebindings", binding)
            assert cluster.api("jane", ("readers",)).get(f"{maps}/mine")
            assert cluster.api("jane").request("GET", f"{maps}/mine").status == 403

        def test_faults(faults):
            pass

        def test_time(cluster_clock):
            pass

        def test_writes(write_log):
            pass
        """
    )
    monkeypatch.setenv(KUBECONFIG_ENV, str(existing_cluster))
    result = project.runpytest_subprocess()
    result.assert_outcomes(passed=1, errors=3)
    result.stdout.fnmatch_lines(["*need the embedded control plane, but this is a running cluster*any_control_plane"])
    with existing_control_plane(existing_cluster) as plane:
        names = [item["metadata"]["name"] for item in plane.client.list("/api/v1/namespaces")["items"]]
    assert not [name for name in names if name.startswith("test-")]

    elsewhere = project.runpytest_subprocess("-m", "any_control_plane", "--collect-only", "-q")
    elsewhere.stdout.fnmatch_lines(["1/4 tests collected (3 deselected)*"])


def test_stuck_namespace_on_existing_cluster_is_reported_with_reason(existing_cluster):
    with existing_control_plane(existing_cluster) as plane:
        with plane.namespace() as name:
            maps = f"/api/v1/namespaces/{name}/configmaps"
            plane.client.create(maps, {"metadata": {"name": "held", "finalizers": ["example.dev/ended"]}})

        def reports_finalizer():
            with pytest.raises(RuntimeError, match=f"namespace {name} of a test is not gone") as caught:
                plane.wait_for_namespace_deletion(timeout=0)
            return "example.dev/ended in 1 resource instances" in str(caught.value)

        plane.eventually(reports_finalizer, "the error names the finalizer")
        plane.client.patch(f"{maps}/held", {"metadata": {"finalizers": None}})


@pytest.mark.parametrize(
    ("environment", "expected_line"),
    [
        ({ASSETS_ENV: "/none"}, "no control plane: /none has no etcd"),
        ({KUBECONFIG_ENV: "/none"}, "no control plane: /none: No such file or directory"),
        (
            {ASSETS_ENV: "/none", KUBECONFIG_ENV: "/none"},
            "no control plane: KUBEBUILDER_ASSETS and SANDBOX_KUBECONFIG are both*",
        ),
    ],
    ids=["no binaries", "no file", "two at once"],
)
def test_unavailable_control_plane_gives_one_line_error(project, monkeypatch, environment, expected_line):
    project.makepyfile("def test_it(namespace): pass")
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    result = project.runpytest_inprocess()
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines([expected_line])
