"""`make install` with real Helm and kubectl, and simulated kubelets. The scenario on kind covers the image and pipx."""

import base64
import gzip
import importlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import yaml
from installed.cluster import OPERATOR_NAMESPACE, ROOT, kubectl_path
from installed.helm import CHART

from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.slot.remembered_node import RememberedNode
from kube_sandbox.kubelet.runtime import EXIT_CODE, RUN_SECONDS, NotReadyYetError, SimulatedRuntime
from kube_sandbox.net import free_port
from kube_sandbox.testing.backends import control_plane_from_env

pytestmark = [pytest.mark.chart, pytest.mark.timeout(900)]

REPOSITORY, UNREACHABLE = "registry.example/me/homelab-autoscaler", "registry.invalid/homelab-autoscaler"
FIRST, SECOND = (f"sha256:{digit * 64}" for digit in "12")
# Passes the check of the platforms, and fails the build.
ENGINE = """#!/bin/sh
case "$*" in *platform-check*) ;; build*) echo "building $*"; exit 1 ;; *) echo 1.43.0 ;; esac"""


def run(*command, stdin=None):
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout


def kubectl(*arguments, stdin=None):
    return run(kubectl_path(), f"--namespace={OPERATOR_NAMESPACE}", *arguments, stdin=stdin)


def helm(*arguments):
    return run("helm", f"--namespace={OPERATOR_NAMESPACE}", *arguments)


def create(kind, name, api_version="v1", metadata=None, **fields):
    body = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}
    run(kubectl_path(), "create", "-f", "-", stdin=json.dumps(body))


def create_node(architecture):
    create("Node", architecture, metadata={"labels": {"kubernetes.io/arch": architecture}})


@pytest.fixture
def plane(monkeypatch):
    with control_plane_from_env() as found:
        monkeypatch.setenv("KUBECONFIG", str(found.kubeconfig))
        yield found


@pytest.fixture
def programs(tmp_path):
    """The only folder on the script's PATH."""
    for name, path in {"helm": shutil.which("helm"), "kubectl": kubectl_path()}.items():
        (tmp_path / name).symlink_to(path)
    for name in ("buildah", "pipx"):
        (tmp_path / name).write_text(ENGINE)
        (tmp_path / name).chmod(0o755)
    return tmp_path


@pytest.fixture
def registry():
    """A registry with HTTP that asks for a login."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(401)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"--registry=127.0.0.1:{server.server_port}/me"
        server.shutdown()


@pytest.fixture
def script(programs):
    """A function that runs a script until it fails, and returns its output."""

    def run_script(*flags, name="install.py", **variables):
        environment = os.environ | {"PATH": str(programs), "PIP_CONFIG_FILE": os.devnull} | variables
        command = [sys.executable, ROOT / "hack" / name, *flags]
        result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
        assert result.returncode == 1
        assert "Traceback" not in result.stderr
        return result.stdout + result.stderr

    return run_script


def test_all_missing_programs_are_named_at_once(programs, script):
    for name in ("helm", "pipx", "buildah"):
        (programs / name).unlink()
    names = [line.split()[0] for line in script("--registry=registry.example").splitlines()[1:-1]]
    assert names == ["helm", "pipx", "Docker,"]


def test_hint_for_http_links_to_the_settings_of_the_nodes(script):
    page, heading = re.search(r"on the nodes\. See (\S+)#([\w-]+)", script("--registry=http://127.0.0.1")).groups()
    section = (ROOT / page).read_text().lower().split(f"## {heading.replace('-', ' ')}\n")[1].partition("\n## ")[0]
    assert all(setting in section for setting in ("registries.yaml", "registrymirrorconfig", "hosts.toml"))


def test_old_helm_is_rejected(programs, script):
    (programs / "helm").unlink()
    (programs / "helm").write_text("#!/bin/sh\necho v3.9.4+gdbc6d8e")
    (programs / "helm").chmod(0o755)
    assert "helm v3.9.4+gdbc6d8e is too old" in script("--registry=registry.example")


def test_missing_cluster_stops_install_and_makes_publish_ask_for_the_platform(script):
    assert "Cannot reach a cluster" in script("--registry=registry.example", KUBECONFIG=os.devnull)
    assert "or set PLATFORM" in script("--registry=registry.example", name="publish.py", KUBECONFIG=os.devnull)


def test_helm_flags_cannot_select_another_cluster(script):
    assert "cannot contain --kube-context" in script("--registry=registry.example", HELM_FLAGS="--kube-context=x")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("plane")
def test_a_release_is_built_only_after_the_registry_and_values_are_checked(script, registry):
    create_node("amd64")
    outputs = {
        "Cannot reach the registry": script(f"--registry=127.0.0.1:{free_port()}", "--insecure"),
        "add INSECURE=1, and allow HTTP for the registry on the nodes": script(registry),
        "dryRn": script(registry, "--insecure", HELM_FLAGS="--set dryRn=true"),
    }
    for expected, output in outputs.items():
        assert expected in output
        assert "building" not in output
    assert "--platform=linux/amd64" in script(registry, "--insecure")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("plane")
def test_a_release_is_also_built_for_a_machine_without_a_node_object(script):
    create_node("arm64")
    create_node("arm")
    kubectl("apply", "-k", str(ROOT / "config/crd"))
    kubectl("wait", "crd", "--all", "--for=condition=Established")
    kubectl("create", "namespace", POOLS_NAMESPACE)
    kubectl("apply", "-n", POOLS_NAMESPACE, "-k", str(ROOT / "config/samples"))
    record = f"{RememberedNode.annotation}={RememberedNode(architecture='amd64').serialize()}"
    kubectl("annotate", "-n", POOLS_NAMESPACE, "slot", "rack-1", record)
    output = script("--registry=registry.example", name="publish.py")
    assert "use linux/amd64 and linux/arm64." in output
    assert "not available for linux/arm," in output
    assert "--platform=linux/amd64" in output


@pytest.mark.exhaustive
@pytest.mark.usefixtures("plane")
def test_a_release_does_not_replace_another_installation(script):
    ours = {"meta.helm.sh/release-name": MANAGER, "meta.helm.sh/release-namespace": OPERATOR_NAMESPACE}
    owners = {
        "by Flux": {"annotations": ours, "labels": {"helm.toolkit.fluxcd.io/name": MANAGER}},
        "by Argo CD or Kustomize": {},
        'in the namespace "power"': {"annotations": ours | {"meta.helm.sh/release-namespace": "power"}},
    }
    for expected, metadata in owners.items():
        create("PriorityClass", f"{MANAGER}-job", "scheduling.k8s.io/v1", metadata, value=1)
        assert expected in script("--registry=registry.example")
        kubectl("delete", "priorityclass", f"{MANAGER}-job")
    crd = yaml.safe_load((ROOT / "config/crd/bases/infra.homecluster.dev_nodes.yaml").read_text())
    create(crd["kind"], crd["metadata"]["name"], crd["apiVersion"], spec=crd["spec"])
    assert "migrate-from-homelab-autoscaler.md" in script("--registry=registry.example")


@pytest.fixture
def install(plane, monkeypatch):
    """A function that runs the steps after the build, on a cluster whose nodes cannot pull from UNREACHABLE."""

    async def pull(_runtime, pod):
        if pod["spec"]["containers"][0]["image"].startswith(UNREACHABLE):
            raise NotReadyYetError("no such host", event="Failed", waiting="ErrImagePull")

    monkeypatch.setattr(SimulatedRuntime, "prepare", pull)
    monkeypatch.syspath_prepend(ROOT / "hack")
    module = importlib.import_module("install")
    monkeypatch.setattr(module, "SCHEDULING_TIMEOUT", 5)

    def run_steps(repository, digest, *helm_flags):
        cluster = module.check_cluster()
        module.check_owner(cluster)
        release = module.Release(cluster, list(helm_flags))
        release.recover()
        release.apply("--dry-run=server")
        release.roll_out(repository, digest)

    with plane.run_cluster():
        yield run_steps


def deployed():
    """Return the image and the arguments in the operator's Deployment."""
    container = json.loads(kubectl("get", "deployment", MANAGER, "-o=jsonpath={..containers[0]}"))
    return container["image"], set(container["args"])


def interrupt_last_revision(status):
    """Give the release the status that Helm leaves when it is killed."""
    revision = json.loads(helm("history", MANAGER, "--output=json"))[-1]["revision"]
    secret = json.loads(kubectl("get", "secret", f"sh.helm.release.v1.{MANAGER}.v{revision}", "--output=json"))
    release = json.loads(gzip.decompress(base64.b64decode(base64.b64decode(secret["data"]["release"]))))
    release["info"]["status"] = secret["metadata"]["labels"]["status"] = status
    encoded = base64.b64encode(base64.b64encode(gzip.compress(json.dumps(release).encode())))
    secret["data"]["release"] = encoded.decode()
    kubectl("replace", "-f", "-", stdin=json.dumps(secret))


@pytest.mark.exhaustive
def test_a_release_continues_from_each_helm_status_and_keeps_its_values(install):
    values = "--set=nodes.allowControlPlane=true,image.repository=old.example/operator,image.tag=old"
    helm("install", MANAGER, str(CHART), "--create-namespace", values)
    for number, status in enumerate(("pending-install", "pending-upgrade", "failed")):
        interrupt_last_revision(status)
        if status == "pending-install":
            kubectl("delete", "deployment", MANAGER)
        digest = f"sha256:{number:064}"
        install(REPOSITORY, digest)
        image, arguments = deployed()
        assert image.startswith(REPOSITORY)
        assert image.endswith(digest)
        assert arguments & {"--allow-control-plane", "--wake-on-lan"} == {"--allow-control-plane"}

    # The uninstall check fails, because its pod cannot start.
    helm("upgrade", MANAGER, str(CHART), "--reuse-values", f"--set=image.repository={UNREACHABLE}")
    with pytest.raises(subprocess.CalledProcessError):
        helm("uninstall", MANAGER, "--timeout=2s")
    assert json.loads(helm("status", MANAGER, "--output=json"))["info"]["status"] == "uninstalling"
    install(REPOSITORY, FIRST, "--set=uninstall.force=true")
    assert deployed()[0].endswith(FIRST)

    helm("uninstall", MANAGER, "--keep-history")
    install(REPOSITORY, SECOND)
    assert deployed()[1] & {"--allow-control-plane", "--wake-on-lan"} == {"--wake-on-lan"}


@pytest.mark.exhaustive
def test_a_release_with_an_unknown_value_is_unchanged_until_the_value_is_removed(install, tmp_path):
    lenient = shutil.copytree(CHART, tmp_path / "chart", ignore=shutil.ignore_patterns("values.schema.json"))
    helm(
        "install", MANAGER, str(lenient), "--create-namespace", "--set=dryRun=true,homeAssistant.switches.keepOff=false"
    )
    before = helm("history", MANAGER)

    with pytest.raises(importlib.import_module("cluster").CommandError, match=r"(?s)(?=.*'dryRun')(?=.*'switches')"):
        install(REPOSITORY, FIRST)
    with pytest.raises(subprocess.CalledProcessError):
        helm("upgrade", MANAGER, str(CHART))
    assert helm("history", MANAGER) == before

    install(REPOSITORY, FIRST, "--set=dryRun=null,homeAssistant.switches=null")
    assert deployed()[0].endswith(FIRST)


@pytest.mark.exhaustive
def test_a_release_whose_pod_cannot_start_returns_to_the_running_operator(install):
    with pytest.raises(SystemExit, match=r"cannot pull the image: no such host\n.*imagePullSecrets.*\n.*again\.$"):
        install(UNREACHABLE, FIRST)
    install(REPOSITORY, FIRST)
    running = deployed()
    assert "--wake-on-lan" in running[1]

    # A run that was interrupted while it waited has left a revision that cannot start.
    helm("upgrade", MANAGER, str(CHART), "--reuse-values", f"--set=image.repository={UNREACHABLE}")
    crash = json.dumps({RUN_SECONDS: "0", EXIT_CODE: "1"})
    failures = {
        "cannot pull": (UNREACHABLE, SECOND),
        "fits on no node": (REPOSITORY, SECOND, "--set=nodeSelector.disk=none"),
        "crashes on the node": (REPOSITORY, SECOND, f"--set-json=podAnnotations={crash}"),
    }
    for expected, arguments in failures.items():
        with pytest.raises(SystemExit, match=f"(?s){expected}.*previous operator is still running"):
            install(*arguments)
        assert deployed() == running
