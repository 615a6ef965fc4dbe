"""An app runs only while its machine is on. See docs/design/following-apps.md."""

from dataclasses import replace

import pytest
from virtual.activity import Counters
from virtual.apps import APP_NAMESPACE, FOLLOWS, SIGNAL, STOPPED, MountingApp
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.metrics import MetricsProbe
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.people import (
    hang,
    log_in,
    log_out,
    press_button,
    reboot,
    set_on,
    shut_down,
    wait_for_power,
    wait_for_status,
)
from virtual.power_cycle import run_power_test
from virtual.queries import job_commands
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.apps.app import DeploymentApp, StatefulSetApp
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.following_apps import FollowingApps

pytestmark = pytest.mark.faults
slow, exhaustive = pytest.mark.slow, pytest.mark.exhaustive

IDLE_TIMEOUT = 300
POOL = {"wakeOnDemand": {"idleTimeout": f"{IDLE_TIMEOUT}s"}}
NFS = 2049


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.assembly = replace(cluster.assembly, following_apps=True)
        cluster.start()
        cluster.apply_group(**POOL)
        cluster.add_machine("base", create_slot=False, boot_seconds=1)
        cluster.change_node_spec("base", address="192.0.2.10")
        cluster.press_power_button("base")
        yield cluster


def add_app(cluster, annotations=None, **options):
    return MountingApp(cluster.client, {FOLLOWS: "m"} if annotations is None else annotations, **options)


def boot(cluster):
    press_button(cluster)
    wait_for_status(cluster, "On", 90)
    cluster.run(5)


def add_running_nas(cluster):
    cluster.add_standalone_machine(boot_seconds=10)
    cluster.scripts.counters["m"] = Counters()
    cluster.run(5)
    boot(cluster)


def running_app(cluster, annotations=None, **options):
    """Return an app that holds a file open on a NAS that nothing requests."""
    add_running_nas(cluster)
    app = add_app(cluster, annotations, **options)
    cluster.scripts.open_files["m"] = lambda: [cluster.node("base").internal_ip for _ in app.pods()]
    cluster.run(10)
    return app


def stopped_app(cluster, **options):
    cluster.add_standalone_machine(boot_seconds=10)
    cluster.run(30)
    app = add_app(cluster, replicas=2, **options)
    cluster.run(30)
    assert (app.state, job_commands(cluster)) == ((0, "2"), [])
    return app


def wait_until_stopped(cluster, app, within=IDLE_TIMEOUT + 180):
    return cluster.until("the app is scaled down", lambda: app.state[0] == 0, within, step=2)


def explain(cluster):
    return run_cli(cluster, "explain m")


def signal(cluster):
    (sample,) = (sample for sample in MetricsProbe(cluster).samples() if sample.name.endswith("slot_apps_wanted"))
    return sample.value


@slow
def test_app_stops_before_the_power_off_and_returns_after_the_next_boot(cluster):
    app = running_app(cluster, replicas=2, stop_seconds=40)
    assert "Deployment default/sonarr: it follows the machine" in explain(cluster)
    wait_until_stopped(cluster, app)
    cluster.until("its pods are gone", lambda: not app.pods(), 60)
    cluster.scripts.counters["m"].busy_until = cluster.seconds - 1  # It has written to the share until its end.
    assert (app.state, job_commands(cluster), signal(cluster)) == ((0, "2"), [], 0)
    wait_for_power(cluster, "off", 200)
    cluster.run(120)
    assert (app.state, job_commands(cluster)) == ((0, "2"), ["off"])
    assert "it is stopped, and is scaled back to 2 when the machine is ready" in explain(cluster)
    boot(cluster)
    assert (app.state, len(app.pods()), signal(cluster)) == ((2, None), 2, 1)
    assert [reason for reason in cluster.reasons() if reason.startswith("App")] == ["AppStopped", "AppRestored"]


@exhaustive
@pytest.mark.parametrize("command", ["off m", "auto m"])
def test_work_of_the_app_delays_its_stop(cluster, command):
    app = running_app(cluster)
    run_cli(cluster, command)
    cluster.scripts.counters["m"].busy_until = cluster.seconds + 1500
    cluster.run(1500)
    assert (app.state, "AppStopped" in cluster.reasons()) == ((1, None), False)
    wait_for_power(cluster, "off", 1200)
    assert (app.state, cluster.reasons().count("AppStopped")) == ((0, "1"), 1)


@exhaustive
@pytest.mark.parametrize("command", ["off m", "auto m"])
def test_use_during_the_stop_restores_the_app_for_another_idle_timeout(cluster, command):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "20m"})
    app = running_app(cluster)
    run_cli(cluster, command)
    wait_until_stopped(cluster, app, 1500)
    log_in(cluster)
    cluster.until("the app is back", lambda: app.state == (1, None), 200)
    log_out(cluster)
    cluster.run(1150)
    assert (app.state, job_commands(cluster)) == ((1, None), [])
    assert "The last power-off was cancelled: in use: a desktop session is open" in explain(cluster)
    wait_for_power(cluster, "off", 500)


@exhaustive
def test_request_during_the_stop_restores_the_app_and_a_later_off_does_not_wait(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "30m"})
    app = running_app(cluster)
    run_cli(cluster, "off m")
    wait_until_stopped(cluster, app)
    set_on(cluster)
    cluster.run(10)
    assert (app.state, job_commands(cluster)) == ((1, None), [])
    run_cli(cluster, "off m")
    wait_for_power(cluster, "off", 400)


@exhaustive
def test_app_keeps_running_while_another_pod_mounts_the_share(cluster):
    app, other = running_app(cluster), add_app(cluster, {}, name="immich")
    run_cli(cluster, "off m")
    cluster.run(900)
    assert (app.state, other.state, job_commands(cluster)) == ((1, None), (1, None), [])
    command = f"kubectl annotate deployment immich -n default {FOLLOWS}=m"
    assert "Deployment default/immich: its mount keeps the machine on" in explain(cluster)
    assert command in explain(cluster)
    assert command in cluster.condition(cluster.slot(), "Waiting").message
    other.patch({FOLLOWS: " M "})
    wait_for_power(cluster, "off", 400)
    assert (app.state, other.state) == ((0, "1"), (0, "1"))


@exhaustive
def test_pod_that_never_ends_keeps_the_machine_on_and_the_other_apps_return(cluster):
    app, stuck = running_app(cluster), add_app(cluster, name="stuck")
    cluster.run(10)
    hold = MergePatch({"metadata": {"finalizers": ["example.com/unmount"]}})
    cluster.client.patch(Pod, stuck.pods()[0].name, APP_NAMESPACE, hold)
    wait_until_stopped(cluster, app)
    cluster.until("the app is back", lambda: app.state == (1, None), 1230, step=10)
    assert job_commands(cluster) == []
    assert "Deployment default/stuck did not stop within 20m" in explain(cluster)


@exhaustive
def test_power_off_waits_for_a_follower_whose_mount_is_hidden_in_a_host_path(cluster):
    app = running_app(cluster, stop_seconds=400, pod={"volumes": [{"name": "v", "hostPath": {"path": "/mnt/nas"}}]})
    del cluster.scripts.open_files["m"]
    wait_until_stopped(cluster, app)
    cluster.run(390)
    assert (len(app.pods()), job_commands(cluster)) == (1, [])
    wait_for_power(cluster, "off", 200)


@slow
def test_raised_app_wakes_the_machine_until_the_user_applies_the_fix(cluster):
    app = stopped_app(cluster)
    app.patch(replicas=1)
    cluster.run(IDLE_TIMEOUT + 120)
    assert (app.state, job_commands(cluster)) == ((1, "overridden"), ["on"])
    assert "Remove `replicas` from its manifest" in explain(cluster)
    assert f"kubectl annotate deployment sonarr -n default {STOPPED}-" in explain(cluster)
    app.patch({STOPPED: None})
    wait_for_power(cluster, "off", IDLE_TIMEOUT + 400)


@exhaustive
@pytest.mark.parametrize("annotations", [{}, {STOPPED: None}], ids=["patch", "replace"])
def test_operator_does_not_fight_a_writer_that_keeps_raising_the_replicas(cluster, annotations):
    app, raises = running_app(cluster), 0
    for _ in range(300):
        if app.state[0] == 0:
            raises += 1
            app.patch(annotations, replicas=1)
        cluster.run(5)
    assert (app.state, job_commands(cluster)) == ((1, "overridden"), [])
    assert raises <= 3


@exhaustive
def test_raise_is_noticed_although_the_deployment_keeps_changing(cluster):
    app = running_app(cluster)
    wait_until_stopped(cluster, app)
    conflict = 409, b'{"kind": "Status", "reason": "Conflict", "code": 409, "message": "modified"}'
    cluster.intercept_requests(lambda method, path: conflict if method == "PATCH" and "/deployments/" in path else None)
    app.patch(replicas=1)
    cluster.run(20)
    cluster.intercept_requests(lambda *_: None)
    cluster.run(60)
    assert app.state == (1, "overridden")


@exhaustive
def test_stale_count_on_a_running_app_is_removed(cluster):
    app = running_app(cluster)
    app.patch({STOPPED: "3"})
    cluster.run(5)
    assert app.state == (1, None)


@exhaustive
@pytest.mark.parametrize(
    "change",
    [
        lambda _, app: app.patch({FOLLOWS: None}),
        lambda _, app: app.patch({FOLLOWS: "typo"}),
        lambda _, app: app.patch({FOLLOWS: None, SIGNAL: "m"}),
        lambda cluster, _: cluster.client.delete(Node, "m", NAMESPACE),
    ],
    ids=["removed annotation", "unknown machine", "signal", "deleted slot"],
)
@pytest.mark.parametrize("is_operator_down", [False, True])
def test_app_that_no_longer_follows_is_restored(cluster, change, is_operator_down):
    app = stopped_app(cluster)
    if is_operator_down:
        cluster.kill_operator()
    change(cluster, app)
    if is_operator_down:
        cluster.start()
    cluster.run(30)
    assert app.state == (2, None)


@exhaustive
def test_restart_of_the_operator_neither_wakes_the_machine_nor_starts_the_app(cluster):
    app = stopped_app(cluster)
    cluster.annotate(cluster.slot(), {FollowingApps.annotation: None})
    cluster.restart()
    cluster.run(120)
    assert (app.state, job_commands(cluster), "AppRestored" in cluster.reasons()) == ((0, "2"), [], False)


@exhaustive
@pytest.mark.parametrize(
    ("annotations", "problem"),
    [
        ({FOLLOWS: "nsa"}, 'slot "nsa" does not exist'),
        ({FOLLOWS: ""}, 'slot "" does not exist'),
        ({FOLLOWS: "m", STOPPED: "two"}, '"two" is not a number of replicas'),
    ],
)
def test_bad_annotation_is_reported_and_stops_no_app(cluster, annotations, problem):
    app = running_app(cluster, annotations)
    run_cli(cluster, "off m")
    cluster.run(600)
    assert (app.state[0], job_commands(cluster), cluster.reasons().count("AppNotFollowing")) == (1, [], 1)
    assert problem in explain(cluster)


@exhaustive
def test_stateful_set_is_not_stopped_if_that_would_delete_its_volumes(cluster):
    kept = stopped_app(cluster, kind=StatefulSetApp, serviceName="db")
    policy = {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    at_risk = add_app(cluster, name="risk", kind=StatefulSetApp, serviceName="db", **policy)
    cluster.run(30)
    assert (kept.state, at_risk.state) == ((0, "2"), (1, None))
    assert "scaling it to zero would delete its volumes" in explain(cluster)


@exhaustive
@pytest.mark.parametrize(("path", "state"), [("/config", (1, None)), ("/var/cache/app", (0, "1"))])
def test_app_with_data_in_an_empty_dir_is_not_stopped(cluster, path, state):
    stopped_app(cluster)
    container = {"name": "c", "image": "i", "volumeMounts": [{"name": "v", "mountPath": path}]}
    app = add_app(cluster, name="db", pod={"containers": [container], "volumes": [{"name": "v", "emptyDir": {}}]})
    cluster.run(30)
    assert app.state == state
    assert ('the data in its emptyDir volume "v"' in explain(cluster)) == (state == (1, None))


@exhaustive
def test_app_that_a_user_has_scaled_to_zero_stays_at_zero(cluster):
    app = running_app(cluster, replicas=0)
    wait_for_power(cluster, "off", IDLE_TIMEOUT + 180)
    boot(cluster)
    assert app.state == (0, None)
    assert "kubectl scale deployment sonarr -n default --replicas=1" in explain(cluster)


@exhaustive
def test_signal_drops_before_the_power_off_and_the_operator_writes_no_workload(cluster):
    app = running_app(cluster, {SIGNAL: "m"})
    cluster.until("the signal drops", lambda: signal(cluster) == 0, IDLE_TIMEOUT + 180, step=10)
    cluster.run(300)
    assert (app.state, job_commands(cluster)) == ((1, None), [])
    app.patch(replicas=0)
    wait_for_power(cluster, "off", 200)
    boot(cluster)
    assert (signal(cluster), app.state) == (1, (0, None))


@exhaustive
@pytest.mark.parametrize(("stop_seconds", "pods_at_power_off"), [(10, 0), (600, 1)])
def test_power_cut_stops_the_app_first_but_does_not_wait_for_ever(cluster, stop_seconds, pods_at_power_off):
    cluster.apply_group(**POOL, ups=UPS_SPEC)
    app = running_app(cluster, stop_seconds=stop_seconds)
    set_on(cluster)
    cluster.ups.report(LOW_BATTERY)
    cluster.until("the command", lambda: job_commands(cluster) == ["off"], 60)
    assert (app.state, len(app.pods())) == ((0, "1"), pods_at_power_off)
    cluster.run(60)
    cluster.ups.report(MAINS)
    cluster.until("the app is back", lambda: app.state == (1, None), 600, step=10)
    assert cluster.power() == "up"


@exhaustive
def test_in_a_power_cut_the_machine_outlasts_the_node_on_which_its_app_does_not_stop(cluster):
    cluster.apply_group(**POOL, ups=UPS_SPEC)
    cluster.add_machine("worker", boot_seconds=5, stop_seconds=40)
    cluster.claim_and_wait_until_ready("worker", call=Call.MANUAL)
    running_app(cluster, stop_seconds=600, pod={"nodeName": "node-worker"})
    cluster.ups.report(LOW_BATTERY)
    cluster.until("the command", lambda: job_commands(cluster) == ["off"], 400)
    assert cluster.power("worker") == "off"


@exhaustive
def test_forced_power_off_stops_the_app_without_waiting(cluster):
    app = running_app(cluster, stop_seconds=600)
    run_cli(cluster, "off m --force")
    wait_for_power(cluster, "off", 60)
    assert app.state == (0, "1")


@exhaustive
def test_app_outlasts_a_reboot_and_stops_after_a_boot_window_of_silence(cluster):
    app = running_app(cluster)
    reboot(cluster, 120)
    cluster.run(150)
    assert "AppStopped" not in cluster.reasons()
    hang(cluster)
    cluster.run(240)
    assert app.state == (1, None)
    wait_until_stopped(cluster, app, 1200)
    assert job_commands(cluster) == []


@exhaustive
def test_mount_of_the_app_wakes_nothing_but_other_ports_of_its_node_do(cluster, watcher):
    watcher.add_machine(slot={"wakeOnConnection": {"ports": [NFS, 8096]}}, boot_seconds=10)
    cluster.apply_group(**POOL, maxNodeProvisionTime="10m")
    cluster.run(5)
    boot(cluster)
    app, node = add_app(cluster, stop_seconds=300), cluster.node("base").internal_ip
    cluster.run(10)
    shut_down(cluster)
    watcher.wait_until_holding()
    cluster.run(400)  # A connection this late is no echo.
    mount = watcher.connect(client=node, port=NFS, every=3)
    cluster.until("its pod is gone", lambda: not app.pods(), 900, step=5)
    assert f"{node}, port {NFS}, is ignored, because an app that follows the machine" in explain(cluster)
    watcher.disconnect(mount)
    cluster.run(120)
    assert job_commands(cluster) == []
    watcher.connect(client=node, port=8096)
    cluster.until("the app is back", lambda: app.state == (1, None), 120)


@exhaustive
def test_last_pod_of_a_deleted_app_wakes_nothing(cluster):
    app = running_app(cluster, stop_seconds=300)
    shut_down(cluster)
    cluster.run(60)
    cluster.client.delete(DeploymentApp, app.name, APP_NAMESPACE)
    cluster.run(60)
    cluster.restart()
    cluster.run(60)
    assert (len(app.pods()), job_commands(cluster)) == (1, [])
    cluster.run(240)
    assert (job_commands(cluster), FollowingApps.annotation in cluster.slot().metadata.annotations) == ([], False)


@exhaustive
def test_power_off_waits_for_the_last_pod_of_a_deleted_app(cluster):
    app = running_app(cluster, stop_seconds=600)
    del cluster.scripts.open_files["m"]
    cluster.client.delete(DeploymentApp, app.name, APP_NAMESPACE)
    run_cli(cluster, "off m")
    cluster.run(580)
    assert (len(app.pods()), job_commands(cluster)) == (1, [])
    wait_for_power(cluster, "off", 240)


@exhaustive
def test_freeze_during_the_stop_restores_the_app(cluster):
    app = running_app(cluster)
    wait_until_stopped(cluster, app)
    run_cli(cluster, "freeze pool --for 1h")
    cluster.run(30)
    assert (app.state, job_commands(cluster)) == ((1, None), [])


@exhaustive
def test_power_test_stops_and_restores_the_app(cluster):
    app = running_app(cluster)
    set_on(cluster)
    run_power_test(cluster)
    cluster.run(15)
    assert (app.state, job_commands(cluster), cluster.reasons().count("AppStopped")) == ((1, None), ["off", "on"], 1)


@exhaustive
def test_app_that_runs_on_the_node_that_it_follows_neither_wakes_it_nor_keeps_it_on(cluster):
    cluster.apply_group(**POOL, template={"capacity": CAPACITY})
    cluster.add_machine(boot_seconds=10)
    on_node = {"nodeSelector": {"kubernetes.io/hostname": "node-m"}}
    app = add_app(cluster, pod=on_node | {"volumes": []})
    cluster.run(120)
    assert (app.state, job_commands(cluster)) == ((0, "1"), [])
    create_pending_pod(cluster.client, "job", **on_node)
    cluster.until("the app runs", lambda: [pod.status.phase for pod in app.pods()] == ["Running"], 120)
    cluster.client.delete(Pod, "job", NAMESPACE, grace_period=0)
    wait_for_power(cluster, "off", IDLE_TIMEOUT + 180)
    cluster.run(120)
    assert (app.state, job_commands(cluster)) == ((0, "1"), ["on", "off"])


@exhaustive
def test_without_the_flag_the_annotation_changes_nothing_and_the_record_is_removed(cluster):
    app = running_app(cluster)
    cluster.assembly = replace(cluster.assembly, following_apps=False)
    cluster.restart()
    cluster.run(IDLE_TIMEOUT + 300)
    assert (app.state, job_commands(cluster)) == ((1, None), [])
    assert FollowingApps.annotation not in cluster.slot().metadata.annotations
    assert "followingApps.enabled=true" in explain(cluster)


@exhaustive
def test_idle_operator_writes_nothing_for_stopped_apps(cluster):
    stopped_app(cluster)
    cluster.run(120)
    seen = cluster.writes()[-1].revision
    cluster.run(900)
    assert [write.name for write in cluster.writes(seen) if write.name in {"m", "sonarr"}] == []


def test_pods_that_the_operator_sees_before_their_app_wake_nothing(cluster):
    cluster.add_standalone_machine(boot_seconds=10)
    cluster.run(30)
    cluster.operator.paused_kinds.add(DeploymentApp)
    app = add_app(cluster)
    cluster.run(30)
    assert app.pods()

    cluster.operator.paused_kinds.clear()
    cluster.run(30)
    assert (app.state, job_commands(cluster)) == ((0, "1"), [])
