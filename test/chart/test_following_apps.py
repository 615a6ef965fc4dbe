"""Apps that follow a machine, with Helm, kubectl and the real kube-controller-manager."""

import json
import re

import pytest
import yaml
from doc_snippets import documented_commands
from installed.apps import KINDS, AppsCluster, app_path, example_app, scale_of
from installed.cluster import OPERATOR_NAMESPACE
from installed.helm import CHART, HelmCluster

from homelab_api import names
from homelab_api.crd import definitions
from homelab_autoscaler.apps.app import OVERRIDDEN
from homelab_autoscaler.install.roles import MANAGER

pytestmark = [pytest.mark.chart, pytest.mark.exhaustive, pytest.mark.timeout(900)]

WAIT = {"wait": "hookOnly", "timeout": 200}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with AppsCluster(tmp_path_factory.mktemp("apps")) as found:
        yield found
        assert "forbidden" not in found.log().lower()


@pytest.fixture
def nas(cluster):
    with cluster.nas() as found:
        yield found


def scales(cluster, apps):
    return [scale_of(cluster.plane.client, app) for app in apps]


def apply_like_flux(cluster, *apps):
    """Flux's kustomize-controller uses server-side apply, and takes over the fields of other managers."""
    flags = ("--server-side", "--force-conflicts", "--field-manager=kustomize-controller")
    cluster.kubectl("apply", *flags, "-f-", stdin=yaml.safe_dump_all(apps))


def test_apps_stop_before_the_power_off_upgrade_while_off_and_return(cluster, nas, tmp_path):
    apps = [nas.app(kind, kind.lower()) for kind in KINDS]

    def helm_upgrade(image):
        (tmp_path / "templates").mkdir(exist_ok=True)
        (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: apps, version: 1.0.0}")
        for app in apps:
            app["spec"]["template"]["spec"]["containers"][0]["image"] = image
        (tmp_path / "templates/apps.yaml").write_text(yaml.safe_dump_all(apps))
        cluster.shell(f"helm upgrade --install --wait --timeout=3m -n {nas.name} apps {tmp_path}")

    helm_upgrade("first")
    cluster.kubectl("scale", "statefulset/statefulset", "--replicas=2", f"--namespace={nas.name}")
    nas.until_running(3)
    nas.sleep()
    assert scales(cluster, apps) == [(0, "1"), (0, "2")]

    helm_upgrade("second")
    assert scales(cluster, apps) == [(0, "1"), (0, "2")]
    apps.append(nas.app("Deployment", "installed-while-off"))
    helm_upgrade("second")
    nas.until("the new app is stopped", lambda: scales(cluster, apps)[-1] == (0, "1") and not nas.pods())
    assert nas.commands() == ["on", "off"]

    nas.set_mode("on --wait")
    nas.until_running(4)
    assert scales(cluster, apps) == [(1, None), (2, None), (1, None)]
    assert cluster.shell(f"kubectl get pods -n {nas.name} -o jsonpath={{..spec..image}}").split() == ["second"] * 4
    assert (nas.commands(), nas.pods_at_power_off) == (["on", "off", "on"], [[]])


def test_forced_apply_leaves_apps_stopped_unless_it_sets_replicas(cluster, nas):
    apps = [nas.app(kind, kind.lower()) for kind in KINDS]
    apply_like_flux(cluster, *apps)
    nas.until_running(2)
    nas.power_off_quickly()
    apply_like_flux(cluster, *apps)
    assert scales(cluster, apps) == [(0, "1")] * 2

    apply_like_flux(cluster, nas.app("Deployment", "deployment", replicas=2))
    nas.until("the operator gives up", lambda: scales(cluster, apps) == [(2, OVERRIDDEN), (1, None)])
    nas.until_running(3)
    assert nas.commands() == ["on", "off", "on"]

    apply_like_flux(cluster, *apps)
    cluster.shell(re.search(r"`(kubectl annotate deployment [^`]*-)`", nas.explain())[1])
    nas.power_off_quickly()
    assert (nas.commands(), nas.pods_at_power_off) == (["on", "off", "on", "off"], [[], []])


def test_app_returns_when_its_annotation_or_its_slot_is_removed(cluster, nas):
    apps = [nas.app(kind, kind.lower(), replicas=2) for kind in KINDS]
    cluster.apply_objects(apps)
    nas.until_running(4)
    nas.power_off_quickly()
    nas.set_mode("off")

    with cluster.operator_killed():
        cluster.plane.client.patch(
            app_path(apps[0]), {"metadata": {"annotations": {names.ANNOTATION_FOLLOWS_MACHINE: None}}}
        )
    nas.until("the Deployment is restored", lambda: scales(cluster, apps) == [(2, None), (0, "2")])
    cluster.pool().delete_slot(nas.name)
    nas.until("the StatefulSet is restored", lambda: scales(cluster, apps) == [(2, None)] * 2)
    assert nas.commands() == ["on", "off"]


def test_app_still_follows_after_a_rollout_is_undone(cluster, nas):
    """A ReplicaSet keeps a copy of every annotation that its Deployment has had, and the undo copies them back."""
    app = nas.app("Deployment", "app")
    cluster.apply_objects([app])
    nas.until_running(1)
    nas.power_off_quickly()
    nas.set_mode("on --wait")
    nas.until_running(1)

    for command in ("set image deployment/app app=other", "rollout undo deployment/app"):
        cluster.shell(f"kubectl -n {nas.name} {command}; kubectl -n {nas.name} rollout status deployment/app")
    nas.power_off_quickly()
    assert scales(cluster, [app]) == [(0, "1")]


def test_disabling_rollback_and_uninstall_name_the_stopped_apps(helm, tmp_path):
    def stop_apps():
        apps = [example_app(kind, "stopped", replicas=0) for kind in KINDS]
        for app in apps:
            app["metadata"]["annotations"][names.ANNOTATION_STOPPED_REPLICAS] = "2"
            app["spec"]["template"]["spec"]["schedulerName"] = "none"
        world.kubectl("delete", "--ignore-not-found", "deployment,statefulset", "stopped", "--namespace=default")
        world.kubectl("create", "-f-", stdin=yaml.safe_dump_all(apps))

    def assert_restores(commands):
        world.shell("\n".join(commands))
        assert world.shell("kubectl get deploy,sts stopped -n default -o jsonpath={..spec.replicas}") == "2 2"

    def findings(flags=""):
        output = json.loads(world.shell(f"homelab-autoscaler doctor {flags} --no-probe -o json || true"))
        return [finding for finding in output if finding["check"] == "FollowingApps"]

    with (
        HelmCluster(tmp_path) as world,
        helm.Config(kubeconfig_path=world.kubeconfig, namespace=OPERATOR_NAMESPACE, qps=200) as releases,
    ):
        disabled = world.values()
        enabled = disabled | {"followingApps": {"enabled": True}}
        releases.install(CHART, MANAGER, disabled, create_namespace=True, **WAIT)
        assert "follows-machine" in releases.upgrade(CHART, MANAGER, enabled, **WAIT)["notes"]

        stop_apps()
        releases.upgrade(CHART, MANAGER, enabled, **WAIT)
        with pytest.raises(helm.HelmError, match="would leave stopped apps at zero") as denial:
            releases.upgrade(CHART, MANAGER, disabled, **WAIT)
        assert_restores(re.findall(r"kubectl scale .*?--replicas=\d+", str(denial.value)))
        releases.upgrade(CHART, MANAGER, disabled, **WAIT)
        assert [("has no effect" in finding["message"]) for finding in findings()] == [True, True]

        releases.upgrade(CHART, MANAGER, enabled, **WAIT)
        stop_apps()
        releases.rollback(MANAGER, **WAIT)  # Helm renders no template for a rollback.
        assert [("disabled" in finding["message"], finding["status"]) for finding in findings()] == [(True, "FAIL")] * 2
        listed = world.shell(*documented_commands("guides/following-apps.md", "kubectl get"))
        assert re.findall(r"(\w+) +default +stopped +2", listed) == list(KINDS)
        assert_restores(finding["fix"].split("`")[1] for finding in findings())

        # A user who may not list workloads is told what was not checked.
        groups = sorted({body["spec"]["group"] for body in definitions()})
        rules = [
            {"apiGroups": groups, "resources": ["*"], "verbs": ["list"]},
            {"apiGroups": [""], "resources": ["nodes"], "verbs": ["list"]},
        ]
        role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "limited"}}
        world.kubectl("create", "-f-", stdin=json.dumps(role | {"rules": rules}))
        world.kubectl("create", "clusterrolebinding", "limited", "--clusterrole=limited", "--user=limited")
        limited = f"--kubeconfig={world.kubeconfig_of('limited')}"
        assert [finding["status"] for finding in findings(limited)] == ["SKIP"]
        assert "no permission to list Deployments" in world.shell(f"homelab-autoscaler uninstall-check {limited} 2>&1")

        releases.upgrade(CHART, MANAGER, enabled, **WAIT)
        stop_apps()
        with pytest.raises(helm.HelmError, match="uninstall-check"):
            releases.uninstall(MANAGER, **WAIT)
        assert_restores(re.findall(r"(?m)^  (kubectl .*)", (tmp_path / "homelab-autoscaler.log").read_text()))
        releases.uninstall(MANAGER, **WAIT)
