"""Apps that follow a machine, under a real Argo CD with self-heal, and the real kube-controller-manager."""

import pytest
import yaml
from installed.apps import KINDS, AppsCluster, scale_of
from installed.argocd import NAMESPACE, ArgoCd

from homelab_autoscaler.apps.app import OVERRIDDEN

pytestmark = [pytest.mark.argocd, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def argo(tmp_path_factory):
    with (
        AppsCluster(tmp_path_factory.mktemp("cluster")) as cluster,
        ArgoCd(cluster, tmp_path_factory.mktemp("argocd")) as argo,
    ):
        argo.start()
        yield argo


@pytest.fixture
def nas(argo):
    with argo.world.nas() as found:
        (argo.git / found.name).mkdir()
        yield found


@pytest.fixture(params=[[], ["ServerSideApply=true"]], ids=["client-side", "server-side"])
def sync_options(request):
    return request.param


def write(argo, nas, apps):
    (argo.git / nas.name / "apps.yaml").write_text(yaml.safe_dump_all(apps))


def scales(argo, apps):
    return [scale_of(argo.world.plane.client, app) for app in apps]


def test_apps_without_replicas_stay_synced_and_are_healthy_while_the_machine_is_off(argo, nas, sync_options):
    apps = [nas.app(kind, kind.lower()) for kind in KINDS]
    write(argo, nas, apps)
    argo.add_pools(nas.name, *sync_options)
    nas.until_running(2)
    argo.until_health(nas.name, "Healthy")

    with argo.record(NAMESPACE, f"application/{nas.name}") as versions:
        nas.sleep()
        argo.sync(nas.name)
        argo.until_health(nas.name, "Healthy")
        assert (scales(argo, apps), nas.commands()) == ([(0, "1")] * 2, ["on", "off"])
        nas.set_mode("on --wait")
        nas.until_running(2)
        argo.until_health(nas.name, "Healthy")

    assert {version["status"]["sync"]["status"] for version in versions} == {"Synced"}
    assert {version["status"]["health"]["status"] for version in versions} <= {"Healthy", "Progressing"}
    assert (scales(argo, apps), nas.pods_at_power_off) == ([(1, None)] * 2, [[]])


def test_operator_gives_up_when_self_heal_restores_the_replicas(argo, nas, sync_options):
    app = nas.app("Deployment", "app", replicas=1)
    write(argo, nas, [app])
    argo.add_pools(nas.name, *sync_options)
    nas.until_running(1)

    with argo.record(nas.name, "deployment/app") as versions:
        nas.set_mode("auto")
        nas.until("the operator gives up", lambda: scales(argo, [app]) == [(1, OVERRIDDEN)])
        nas.until("the app keeps the NAS on", lambda: "Remove `replicas`" in nas.explain())
        nas.until_running(1)
        argo.sync(nas.name)
        argo.until_health(nas.name, "Healthy")

    assert len({version["metadata"]["generation"] for version in versions if not version["spec"]["replicas"]}) == 1
    assert (scales(argo, [app]), argo.world.power(nas.name)) == ([(1, OVERRIDDEN)], "up")
