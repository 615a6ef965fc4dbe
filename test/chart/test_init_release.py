"""`init` changes the operator's release with real Helm. A thread restarts the operator, as a kubelet would."""

import contextlib
import json
import os
import re
import shutil
import socket
import threading

import pytest
from installed.cluster import OPERATOR_NAMESPACE, WEBHOOK
from installed.helm import CHART, HelmCluster
from installed.init_lab import PASTE, Lab, add_app

from homelab_api import names
from homelab_api.core.apps import Deployment
from homelab_autoscaler.install.roles import MANAGER

pytestmark = [pytest.mark.chart, pytest.mark.exhaustive, pytest.mark.timeout(500)]

RELEASE, HOST, VERSION = "power", "127.0.85.1", "0.7.0+installed"
OWN_VALUES = {"probes": {"allowed": ["other.invalid"]}, "podAnnotations": {"note": 'yes, "1e3" \U0001f50c'}}
POWER = ["--power=wol+none", "--set=wakeOnLan.mac=52:54:00:85:00:01"]
UPGRADE = "Upgrade the release now"
K3S_CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: helmcharts.helm.cattle.io}
spec:
  group: helm.cattle.io
  scope: Namespaced
  names: {kind: HelmChart, plural: helmcharts}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""


class Release:
    """A release of a chart that exists nowhere else. Its webhook leads to the operator's process."""

    def __init__(self, world, folder):
        self.world, self.chart = world, shutil.copytree(CHART, folder / "chart")
        self._edit("Chart.yaml", r"(?m)^version: .*", f"version: {VERSION}")
        self._edit("templates/generated/webhook.yaml", "port: 443", f"port: {world.webhook_port}")
        external = r"\1spec: {type: ExternalName, externalName: localhost}\n"
        self._edit("templates/generated/webhook.yaml", r"(?ms)(^kind: Service$.*?^)spec:\n(?: [^\n]*\n)*", external)
        self.starts = 0

    def _edit(self, name, pattern, replacement):
        text, count = re.subn(pattern, replacement, (self.chart / name).read_text())
        assert count
        (self.chart / name).write_text(text)

    def helm(self, arguments, **variables):
        return self.world.shell(f"helm --namespace={OPERATOR_NAMESPACE} {arguments}", **variables)

    def install(self, flags="", chart=None):
        values = self.chart.with_name("values.json")
        values.write_text(json.dumps(self.world.values() | OWN_VALUES, ensure_ascii=False))
        self.helm(f"install {RELEASE} {chart or self.chart} --create-namespace --values={values} {flags}")
        shutil.rmtree(self.chart)
        self.world.shell("kubectl wait crd --all --for=condition=Established --timeout=80s")
        assert "localhost" in self.world.kubectl("get", "service", WEBHOOK, f"-n={OPERATOR_NAMESPACE}").stdout
        self.world.create_prerequisites()

    def values(self):
        return json.loads(self.helm(f"get values {RELEASE} --output=json"))

    def history(self):
        return [(entry["chart"], entry["status"]) for entry in json.loads(self.helm(f"history {RELEASE} -ojson"))]

    def _flags(self):
        (container,) = self.world.client.get(Deployment, MANAGER, OPERATOR_NAMESPACE).spec.template.spec.containers
        return [flag for flag in container.args[1:] if "-address=" not in flag]

    @contextlib.contextmanager
    def running(self, *, restarts=True):
        stop = threading.Event()

        def run():
            while not stop.is_set():
                with self.world.manager(*(flags := self._flags())):
                    self.starts += 1
                    while not stop.wait(3) and not (restarts and flags != self._flags()):
                        pass

        thread = threading.Thread(target=run)
        thread.start()
        try:
            self.world.pool().until("the operator runs", lambda: self.starts)
            ca = ("get", "validatingwebhookconfiguration", MANAGER, "-ojsonpath={..caBundle}")
            self.world.pool().until("the webhook has its CA", lambda: self.world.kubectl(*ca).stdout)
            yield
        finally:
            stop.set()
            thread.join()


@pytest.fixture
def release(tmp_path):
    with HelmCluster(tmp_path) as world:
        yield Release(world, tmp_path)


@pytest.fixture
def lab(release, tmp_path):
    return Lab(release.world, tmp_path)


@pytest.fixture
def nas():
    """The name and flags of a machine that listens on one port."""
    with socket.create_server((HOST, 0)) as service:
        yield ["nas", "--address={}:{}".format(*service.getsockname()), "--watts=9", "--no-apply"]


def test_a_release_gets_all_values_in_one_upgrade_and_init_continues(release, lab, nas):
    release.install()
    before = release.values()
    add_app(release.world, "sonarr", {"nfs": {"server": HOST, "path": "/"}})
    questions = ("Number", "wol+none"), ("Should a connection", ""), ("May the operator stop", "y")
    options = {"flags": [*nas, POWER[1]], "common_ports": {1: "SMB"}}
    with release.running():
        screen = lab.init_in_terminal(*questions, (UPGRADE, "n"), code=1, **options)
        assert "--set followingApps.enabled=true" in screen
        assert len(release.history()) == 1

        screen = lab.init_in_terminal(*questions, (UPGRADE, ""), ("Which ports", "445"), *PASTE, **options)

    enabled = {name: {"enabled": True} for name in ("wakeOnLan", "wakeOnConnection", "followingApps")}
    assert release.values() == before | enabled | {"probes": {"allowed": ["other.invalid", HOST]}}
    assert release.history() == [(f"{MANAGER}-{VERSION}", status) for status in ("superseded", "deployed")]
    assert all(name in screen.partition(UPGRADE)[0] for name in (*enabled, f"other.invalid,{HOST}"))
    assert "helm upgrade" not in screen
    assert lab.slots_in_file()["nas"]["wakeOnConnection"] == {"ports": [445]}
    assert release.world.client.list(Deployment, names.WATCHER_NAMESPACE).items


def test_a_release_gets_no_value_that_the_user_declines(release, lab, nas):
    release.install("--set=wakeOnLan.enabled=true")
    before = release.values()
    add_app(release.world, "sonarr", {"nfs": {"server": HOST, "path": "/"}})
    with release.running():
        questions = ("Should a connection", "n"), ("May the operator stop", ""), (UPGRADE, "")
        lab.init_in_terminal(*questions, *PASTE, flags=[*nas, *POWER])

    assert release.values() == before | {"probes": {"allowed": ["other.invalid", HOST]}}
    assert "wakeOnConnection" not in lab.slots_in_file()["nas"]


def test_a_release_is_changed_without_a_terminal_only_with_yes(release, lab, nas):
    release.install()
    with release.running():
        assert "add --yes" in lab.init(*nas, *POWER, code=1).stderr
        lab.pool_flags, pool_flags = [], lab.pool_flags
        lab.init("--dry-run", "--yes")
        assert len(release.history()) == 1

        lab.pool_flags = pool_flags
        lab.init(*nas, *POWER, "--yes", env=os.environ | {"HELM_KUBECONTEXT": "another", "HELM_DRIVER": "memory"})
        assert "wakeOnConnection" not in release.values()
        lab.init(*nas, *POWER, "--yes")
        assert len(release.history()) == 2

        lab.init("nas", "--wake-ports=445", "--no-apply", "--yes")
    assert release.values()["wakeOnConnection"] == {"enabled": True}


def test_a_release_that_another_tool_or_user_owns_is_not_changed(release, lab, nas, tmp_path):
    def assert_printed(reason, *flags, **options):
        error = lab.init(*nas, *POWER, "--yes", *flags, code=1, **options).stderr
        assert reason in error
        assert f"--set wakeOnLan.enabled=true --set 'probes.allowed={{other.invalid,{HOST}}}'" in error

    release.install()
    world, deployment = release.world, ("deployment", MANAGER, f"--namespace={OPERATOR_NAMESPACE}")
    with release.running():
        for key, tool in (("helm.toolkit.fluxcd.io/name", "Flux"), ("argocd.argoproj.io/instance", "Argo CD")):
            world.kubectl("label", *deployment, f"{key}=x")
            assert_printed(f"{tool} manages the operator")
            world.kubectl("label", *deployment, f"{key}-")

        assert_printed("no helm command", env=os.environ | {"PATH": str(tmp_path)})

        world.kubectl("create", "clusterrole", "almost", "--verb=get,list,watch,create,delete", "--resource=*.*")
        world.kubectl("create", "clusterrolebinding", "almost", "--clusterrole=almost", "--user=person")
        assert_printed("not a cluster administrator", f"--kubeconfig={world.kubeconfig_of('person')}")

        world.kubectl("create", "-f-", stdin=K3S_CRD)
        world.kubectl("wait", "crd", "--all", "--for=condition=Established")
        chart = {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart", "metadata": {"name": RELEASE}}
        world.kubectl("create", "-f-", stdin=json.dumps(chart))
        assert_printed(f"the HelmChart {RELEASE}")

        world.kubectl("annotate", *deployment, "meta.helm.sh/release-name-")
        assert_printed("not installed as a Helm release")
    assert len(release.history()) == 1


def test_a_release_of_a_parent_chart_is_not_changed(release, lab, nas, tmp_path):
    shutil.copytree(release.chart, tmp_path / "parent/charts/operator")
    (tmp_path / "parent/Chart.yaml").write_text("{apiVersion: v2, name: home, version: 1.0.0}")
    release.install(f"--set-json='{MANAGER}={json.dumps(release.world.values())}'", tmp_path / "parent")
    with release.running():
        assert "part of the chart home" in lab.init(*nas, *POWER, "--yes", code=1).stderr
    assert len(release.history()) == 1


def test_a_release_with_a_post_renderer_is_not_changed(release, lab, nas, tmp_path, monkeypatch):
    monkeypatch.setenv("HELM_PLUGINS", str(tmp_path / "plugins"))
    (plugin := tmp_path / "plugins/patch").mkdir(parents=True)
    command = {"command": "sed", "args": ["s/revisionHistoryLimit: 3/revisionHistoryLimit: 4/"]}
    body = {"apiVersion": "v1", "type": "postrenderer/v1", "name": "patch", "version": "1.0.0", "runtime": "subprocess"}
    (plugin / "plugin.yaml").write_text(json.dumps(body | {"runtimeConfig": {"platformCommand": [command]}}))
    release.install("--post-renderer=patch")
    with release.running():
        assert "undo a post-renderer" in lab.init(*nas, *POWER, "--yes", code=1).stderr
    assert len(release.history()) == 1


def test_a_release_that_changes_during_the_question_is_not_overwritten(release, lab, nas, tmp_path):
    def upgrade_first(_):
        release.helm(f"upgrade {RELEASE} {copy} --reuse-values --set=podLabels.mine=kept")
        return "y"

    copy = shutil.copytree(release.chart, tmp_path / "copy")
    release.install()
    with release.running():
        screen = lab.init_in_terminal((UPGRADE, upgrade_first), flags=[*nas, *POWER, "--wake-ports=none"], code=1)
    assert "has just been changed" in screen
    assert release.values()["podLabels"] == {"mine": "kept"}


def test_a_release_whose_upgrade_fails_is_reported_with_a_rollback_that_works(release, lab, nas):
    release.install()
    world = release.world
    # Helm's dry run does not notice that another field manager owns the flags.
    patch = [{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--probe-after=0"}]
    target = ("patch", "deployment", MANAGER, f"-n={OPERATOR_NAMESPACE}", "--type=json")
    world.kubectl(*target, f"-p={json.dumps(patch)}")
    with release.running(restarts=False):
        error = lab.init(*nas, *POWER, "--yes", code=1).stderr
        assert "the Helm upgrade failed" in error
        assert 'has the status "failed"' in lab.init(*nas, *POWER, "--yes", code=1).stderr
    world.kubectl(*target, "-p=" + json.dumps([{"op": "remove", "path": "/spec/template/spec/containers/0/args"}]))
    world.shell(re.search("helm rollback .*", error)[0])
    assert release.history()[-1][1] == "deployed"
    assert not lab.file.exists()


def test_a_release_whose_operator_does_not_restart_ends_init_with_the_fix(release, lab, nas):
    release.install()
    with release.running(restarts=False):
        assert "has not restarted in time" in lab.init(*nas, *POWER, "--yes", "--timeout=10s", code=1).stderr
    assert not lab.file.exists()
