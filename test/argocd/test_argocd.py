"""The chart and pools under a real Argo CD, with the Applications and health checks of examples/argocd."""

import contextlib

import pytest
import yaml
from installed.argocd import NAMESPACE, ArgoCd
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.helm import HelmCluster

from homelab_api.core.apps import Deployment
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from kube_sandbox.cluster.timings import Timings

pytestmark = [pytest.mark.argocd, pytest.mark.timeout(900)]

CHART = "homelab-autoscaler"


class SlowCluster(HelmCluster):
    """At the usual speed, a late heartbeat on a busy computer would make a slot Degraded."""

    timings = Timings().scaled(3)


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with SlowCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def argo(world, tmp_path_factory):
    with ArgoCd(world, tmp_path_factory.mktemp("argocd")) as argo:
        argo.start()
        argo.add_chart()
        world.create_prerequisites()
        login = "--from-literal=username=admin --from-literal=password=s3cret"
        world.shell(f"kubectl -n {POOLS_NAMESPACE} create secret generic redfish {login}")
        (container,) = world.client.get(Deployment, MANAGER, OPERATOR_NAMESPACE).spec.template.spec.containers
        flags = [flag for flag in container.args[1:] if "-address=" not in flag]
        with world.manager(*flags, f"--time-factor={world.timings.factor}"):
            yield argo


@pytest.fixture(params=[[], ["ServerSideApply=true"]], ids=["client-side", "server-side"])
def sync_options(request):
    return request.param


@pytest.fixture
def name(argo, world):
    """The name of a running machine, and of the test's slot, pool, Application and directory in Git."""
    name = f"pc-{len(list(argo.git.glob('pc-*')))}"
    (argo.git / name).mkdir()
    world.machine_without_slot(name)
    world.pool().until("the node is Ready", lambda: world.pool().is_node_ready(name))
    return name


def example_pool(world, name):
    """Return the Group and slot of the gaming PC example, for a simulated machine."""
    text = (ROOT / "examples/gaming-pc/pool.yaml").read_text()
    group, slot = yaml.safe_load_all(text.replace("desktops", name).replace("gaming-pc", name))
    slot["spec"]["power"] = {"redfish": {"address": world.bmc_url, "system": name, "secretName": "redfish"}}
    return group, slot


def write(argo, name, *bodies):
    (argo.git / name / f"{name}.yaml").write_text(yaml.safe_dump_all(bodies))


def read(argo, name):
    return list(yaml.safe_load_all((argo.git / name / f"{name}.yaml").read_text()))


@contextlib.contextmanager
def stays_synced_and_never_degraded(argo, name, *kinds):
    argo.until_health(name, "Healthy")
    with contextlib.ExitStack() as stack:
        applications = stack.enter_context(argo.record(NAMESPACE, f"application/{name}"))
        records = [stack.enter_context(argo.record(POOLS_NAMESPACE, f"{kind}/{name}")) for kind in kinds]
        yield
    # The controller can miss a brief state, so also evaluate each distinct state that an object had.
    states = {
        (obj["kind"], entry["status"], entry["reason"]): obj
        for versions in records
        for obj in versions
        for entry in obj["status"]["conditions"]
        if entry["type"] == "Ready" and obj["status"]["observedGeneration"] == obj["metadata"]["generation"]
    }
    assert [state for state, obj in states.items() if argo.health_of(obj) == "Degraded"] == []
    assert {obj["status"]["sync"]["status"] for obj in applications} == {"Synced"}
    assert {obj["status"]["health"]["status"] for obj in applications} == {"Healthy", "Progressing"}


def run_and_sync(argo, name, command, *, power):
    """Run a CLI command for the machine. Then apply Git again, as any commit to the pool would."""
    argo.world.shell(f"homelab-autoscaler {command} {name}")
    argo.world.pool().until(f"the machine is {power}", lambda: argo.world.power(name) == power)
    argo.sync(name)
    argo.until_health(name, "Healthy")
    assert argo.world.power(name) == power


def test_chart_is_synced_and_healthy_and_a_sync_keeps_the_ca_bundle(argo, world):
    def ca_bundle():
        return world.kubectl("get", "validatingwebhookconfiguration", MANAGER, "-o", "jsonpath={..caBundle}").stdout

    world.pool().until("the webhook has its CA bundle", ca_bundle)
    with argo.record(NAMESPACE, f"validatingwebhookconfiguration/{MANAGER}") as versions:
        argo.push(CHART)
        argo.sync(CHART)
        argo.until_health(CHART, "Healthy")
    assert len({hook["clientConfig"]["caBundle"] for obj in versions for hook in obj["webhooks"]}) == 1


def test_pool_stays_synced_through_a_power_cycle_mode_off_and_a_reclaim(argo, world, name):
    write(argo, name, *example_pool(world, name))
    argo.add_pools(name)

    with stays_synced_and_never_degraded(argo, name, "pool", "slot"):
        run_and_sync(argo, name, "auto --wait", power="off")
        run_and_sync(argo, name, "on --wait", power="up")
        run_and_sync(argo, name, "off --wait", power="off")
        assert StoredRequests.read(world.pool().slot(name)).off
        run_and_sync(argo, name, "auto", power="off")
        run_and_sync(argo, name, "on --wait", power="up")
        run_and_sync(argo, name, "reclaim --yes --wait", power="up")
        assert not world.client.get(NodeReclaim, name, POOLS_NAMESPACE).deleting
        run_and_sync(argo, name, "return --wait", power="up")

    assert world.commands(name) == ["off", "on", "off", "on"]


def test_schedule_stays_synced_through_mode_off_and_a_reclaim(argo, world, name, sync_options):
    def is_enabled():
        return world.client.get(ScheduledMachine, name, POOLS_NAMESPACE).spec.is_enabled

    schedule = {
        "apiVersion": ScheduledMachine.resource.api_version,
        "kind": "ScheduledMachine",
        "metadata": {"name": name},
        "spec": {"slotRef": {"name": name}, "schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}},
    }
    write(argo, name, *example_pool(world, name), schedule)
    argo.add_pools(name, *sync_options)

    with stays_synced_and_never_degraded(argo, name, "pool", "slot", "scheduledmachine"):
        run_and_sync(argo, name, "off --wait", power="off")
        run_and_sync(argo, name, "auto", power="up")
        run_and_sync(argo, name, "reclaim --yes --wait", power="up")
        assert not is_enabled()
        run_and_sync(argo, name, "return --wait", power="up")
        assert is_enabled()

    assert world.commands(name) == ["off", "on"]


def test_broken_slot_is_degraded_until_git_fixes_it(argo, world, name):
    group, slot = example_pool(world, name)
    write(argo, name, slot)
    argo.add_pools(name)
    argo.until_health(name, "Degraded")

    write(argo, name, group, slot)
    argo.push(name)
    argo.until_health(name, "Healthy")

    world.shell(f"homelab-autoscaler auto {name} --wait")
    slot["spec"]["power"]["redfish"]["system"] = "missing"
    write(argo, name, group, slot)
    argo.push(name)
    world.shell(f"homelab-autoscaler on {name}")
    argo.until_health(name, "Degraded")
    health = {entry["kind"]: entry["health"]["status"] for entry in argo.status(name)["resources"]}
    assert health == {"Group": "Healthy", "Node": "Degraded"}


def test_argo_cd_reverts_a_manual_change_and_removes_what_git_deletes(argo, world, name):
    pool, (group, slot) = world.pool(), example_pool(world, name)
    write(argo, name, group, slot)
    argo.add_pools(name)

    world.client.patch(Node, name, POOLS_NAMESPACE, MergePatch({"spec": {"watts": {"idle": 1}}}))
    pool.until("the change is reverted", lambda: pool.slot(name).spec.watts.idle == slot["spec"]["watts"]["idle"])

    del group["spec"]["wakeOnDemand"]
    write(argo, name, group)
    argo.push(name)
    assert world.client.get(Group, name, POOLS_NAMESPACE).spec.wake_on_demand is None
    assert pool.slot_or_none(name) is None
    assert world.commands(name) == []


def test_field_deleted_in_git_disappears_after_init(argo, world, name, sync_options):
    def init(flags, *settings):
        flags += "".join(f" --set='{text}'" for text in settings)
        world.shell(f"homelab-autoscaler init {name} --pool={name} --apply {flags}", argo.git / name)

    init("--power=redfish", f"redfish.address={world.bmc_url}", f"redfish.system={name}", "redfish.secretName=redfish")
    world.shell(f"homelab-autoscaler freeze {name} --for=1h")
    argo.add_pools(name, *sync_options)
    assert Freeze.annotation in world.client.get(Group, name, POOLS_NAMESPACE).metadata.annotations
    world.shell(f"homelab-autoscaler unfreeze {name}")
    group, slot = read(argo, name)
    del group["spec"]["wakeOnDemand"], slot["spec"]["watts"]
    write(argo, name, group, slot)
    argo.push(name)
    assert world.client.get(Group, name, POOLS_NAMESPACE).spec.wake_on_demand is None
    assert world.pool().slot(name).spec.watts is None

    # The same applies to a field that a second run adds after the take_back.
    init("--activity-check", "activityCheck.host=127.0.0.1", "activityCheck.hostKey=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5")
    argo.push(name)
    assert world.pool().slot(name).spec.activity_check
    write(argo, name, group, slot)
    argo.push(name)
    assert world.pool().slot(name).spec.activity_check is None
    assert StoredRequests.read(world.pool().slot(name)).untested
    assert world.commands(name) == []


def test_pruning_keeps_the_crds_and_the_namespace_that_helm_would_keep(argo, world):
    def set_values(**values):
        argo.sync(CHART, {"source": {"helm": {"valuesObject": values}}})

    set_values(crds={"enabled": False}, pools={"createNamespace": False})

    assert world.kubectl("get", "crds,namespaces", "-o", "jsonpath={..deletionTimestamp}").stdout == ""
    argo.until(CHART, lambda status: status["sync"]["status"] == "OutOfSync")  # The namespace is left over.
    set_values(crds=None, pools=None)
