"""The steps of each use case in docs/use-cases. Names, times and manifests come from the example's files."""

from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, override

from homelab_api import names
from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import NodeReclaim, SlotPhase
from homelab_autoscaler.claim.attempts import creation_backoff
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.output.status_table import format_age
from homelab_autoscaler.reclaim.agent.config import parse_config
from homelab_autoscaler.reclaim.agent.procfs import Process
from homelab_autoscaler.reclaim.config_map import render_config
from homelab_autoscaler.runtime import MergePatch
from homelab_simulation.demo.example_player import ExamplePlayer
from homelab_simulation.demo.workstation import Deployment
from homelab_simulation.lan import LanClient
from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.views.snapshot import PoolSnapshot

_KEDA_COOLDOWN: Final = 300
"""KEDA's default `cooldownPeriod`, in seconds."""
_ORDER_MARGIN: Final = 2.0
"""Power commands that are due within this many real seconds may arrive in any order."""
_FILM: Final = "a Jellyfin stream is playing"
_FILM_SECONDS: Final = 300
"""How long the film continues after the activity check has found it."""
_CHECK_SECONDS: Final = 900
"""An upper limit for the time between two activity checks."""
_GAME: Final = Process(pid=1, comm=b"steam", cmdline=b"steam")


class ExampleScenario(ExamplePlayer):
    """Plays the use case that `--example` names."""

    @override
    def play(self) -> None:
        """Run its steps."""
        USE_CASES[self._options.example](self)


def _ollama(demo: ExamplePlayer, reason: str) -> None:
    demo.replaces("KEDA", "the demo scales the Deployment as the ScaledObject describes. No request is sent")
    deployment, scaler = demo.files.find("Deployment"), demo.files.find("ScaledObject")["spec"]
    machine, cooldown = demo.files.slots[0].name, scaler.get("cooldownPeriod", _KEDA_COOLDOWN)
    name, namespace = _key(deployment)
    demo.step(f"A request arrives. KEDA holds it, and scales the Deployment {name} to 1")
    demo.create(deployment | {"spec": deployment["spec"] | {"replicas": 1}})
    demo.step(f"{reason}, so the operator powers on {machine}")
    demo.wait_until_on(machine)
    demo.wait("the pod did not run", lambda now: bool(_running_pods(now, namespace)))
    demo.step("Ollama is ready, and KEDA forwards the request")
    demo.pause(cooldown)
    replicas = scaler.get("minReplicaCount", 0)
    demo.step(f"No request arrives for {format_age(cooldown)}. KEDA scales the Deployment to {replicas}")
    demo.client.patch(Deployment, name, namespace, MergePatch({"spec": {"replicas": replicas}}))
    _power_off_when_idle(demo, machine)


def _ci_runners(demo: ExamplePlayer) -> None:
    demo.replaces("CI system", "the demo creates a pod from runner-values.yaml, and then applies job.yaml")
    template = demo.files.value("template", {}, file="runner-values.yaml")
    demo.step("A pipeline starts, and its runner's pod is pending")
    demo.create({"apiVersion": "v1", "kind": "Pod", **template, "metadata": {"name": "runner"}}, "runner-values.yaml")
    demo.wait("the runner did not start", lambda now: bool(_running_pods(now, "default")))
    demo.step(f"The operator has powered on {_describe_running(demo)} for the runner")
    demo.pause(60)
    demo.client.delete(Pod, "runner", "default")
    job = demo.files.find("Job")
    demo.step(f"That pipeline ends, and {job['spec'].get('parallelism', 1)} builds start at once")
    demo.create(job)
    _wait_for_job(demo, job)
    demo.step(f"The builds have finished. They needed {_describe_running(demo)}")
    _power_off_when_idle(demo, *_running_machines(demo))


def _backup(demo: ExamplePlayer) -> None:
    _run_backup(demo, "The pod needs the backup disk")
    _power_off_when_idle(demo, demo.files.slots[0].name)


def _nas(demo: ExamplePlayer) -> None:
    demo.replaces("Film", "the simulator answers like examples/nas/activity.d/jellyfin")
    machine = demo.files.slots[0].name
    if demo.files.slots[0].spec.activity_check is None:
        raise CommandError(f"{machine} never powers off. Set spec.activityCheck in {demo.files.directory}/pool.yaml")
    _run_backup(demo, "The pod mounts a share of the NAS")
    _power_off_when_idle(demo, machine)
    _wake_with_tv(demo)
    demo.set_use(machine, _FILM)
    seconds = _idle_seconds(demo, machine)
    demo.step(f"You start a film. After the idle timeout of {format_age(seconds)}, the operator checks for use")
    demo.wait(
        f"the activity check of {machine} did not report the film",
        lambda now: any(_FILM in entry.message for entry in now.slots[0].status.conditions),
        seconds / demo.speed_up,
    )
    demo.step(f"The activity check reports the film, so {machine} stays on")
    demo.pause(_FILM_SECONDS)
    if demo.received("off")[1:]:
        raise CommandError(f"{machine} was powered off during the film")
    demo.set_use(machine, "")
    demo.step(f"The film ends. After two checks in a row find no use, the operator powers off {machine}")
    demo.wait_until_off(machine, after=2 * _CHECK_SECONDS)
    demo.step(f"{machine} is off again")


def _wake_with_tv(demo: ExamplePlayer) -> None:
    slot = demo.files.slots[0]
    if demo.watcher is None or slot.spec.wake_on_connection is None:
        raise CommandError(
            f"a TV cannot wake {slot.name}. Set spec.wakeOnConnection in {demo.files.directory}/pool.yaml, "
            "and wakeOnConnection.enabled in values.yaml"
        )
    segment, port = demo.watcher.segment(slot.name), slot.spec.wake_on_connection.ports[-1]
    demo.wait(f"the watcher did not answer for {slot.name}", lambda _: segment.is_held)
    demo.step(f"The TV connects to port {port} of {slot.name}. The watcher reports that, and the operator powers it on")
    segment.clients.append(LanClient("192.0.2.20", port, "tv.lan"))
    demo.wait_until_on(slot.name)


def _run_backup(demo: ExamplePlayer, reason: str) -> None:
    demo.replaces("Clock", "the demo starts the CronJob's Job immediately")
    cron_job, machine = demo.files.find("CronJob"), demo.files.slots[0].name
    job: dict[str, Any] = cron_job | {"kind": "Job", "spec": cron_job["spec"]["jobTemplate"]["spec"]}
    own_claims = {body["metadata"]["name"] for body in demo.files.find_all("PersistentVolumeClaim")}
    for volume in job["spec"]["template"]["spec"].get("volumes", ()):
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        if claim and claim not in own_claims:
            demo.add_claim(claim, _key(job)[1])
    demo.step(f'The CronJob {_key(job)[0]} is due ("{cron_job["spec"]["schedule"]}"), and creates a pod')
    demo.create(job)
    demo.step(f"{reason}, so the operator powers on {machine}")
    demo.wait_until_on(machine)
    demo.step("The backup runs")
    _wait_for_job(demo, job)
    demo.step("The backup has finished")


def _gaming_pc(demo: ExamplePlayer) -> None:
    demo.replaces("Agent and Steam", "the demo compares steam with killIfCommands, and requests the reclaim")
    demo.replaces("Home Assistant", "not started")
    slot, job = demo.files.slots[0], demo.files.find("Job")
    name, namespace = _key(job)
    demo.step(f"The Job {name} needs the PC, so the operator powers on {slot.name}")
    demo.create(job)
    demo.wait_until_on(slot.name)
    demo.wait("the Job's pod did not run", lambda now: bool(_running_pods(now, namespace)))

    demo.step("The Job is running when you start Steam")
    pattern = parse_config(render_config(slot.spec.kill_if_commands or ())).match(_GAME)
    if not (pattern and demo.files.value("agent.enabled")):
        raise CommandError(
            "Steam did not reclaim the PC. List it in killIfCommands in pool.yaml, and set agent.enabled in values.yaml"
        )
    request = {names.ANNOTATION_RECLAIM_REQUESTED: "true", names.ANNOTATION_RECLAIM_REASON: f"process-match: {pattern}"}
    demo.client.patch(
        CoreNode, slot.spec.kubernetes_node_name, None, MergePatch({"metadata": {"annotations": request}})
    )
    demo.wait(
        "the PC was not reclaimed",
        lambda now: now.slots[0].status.phase is SlotPhase.RECLAIMED and not _running_pods(now, namespace),
    )
    demo.step("The PC is yours. Its pod was deleted, and the PC stays on while you play")
    demo.pause(180)
    if demo.received("off"):
        raise CommandError("the reclaimed PC was powered off")

    demo.step(f"You quit Steam and run `homelab-autoscaler return {slot.name}`. The Job starts again")
    demo.client.delete(NodeReclaim, slot.name, slot.namespace)
    _wait_for_job(demo, job)
    demo.step("The Job has finished")
    _power_off_when_idle(demo, slot.name)


def _power_cut(demo: ExamplePlayer) -> None:
    demo.replaces("UPS", "a simulated NUT server")
    by_pool = {group.name: group.spec.ups for group in demo.files.pools if group.spec.ups}
    by_machine = {slot.name: by_pool[slot.group] for slot in demo.files.slots if slot.group in by_pool}
    if not by_machine:
        raise CommandError(f"no machine reacts to a power cut. Set spec.ups in {demo.files.directory}/pool.yaml")
    demo.wait_until_on(*by_machine)
    demo.step("The power fails while the machines are running. The UPS is on battery")
    demo.ups.set("OB DISCHRG", 95)
    delays = {machine: ups.shed_after.total_seconds() for machine, ups in by_machine.items()}
    _wait_in_order(demo, "off", "battery", delays)
    demo.step("The machines stay off while the power cut lasts")
    demo.pause(creation_backoff(0).total_seconds() * demo.speed_up)  # No time factor shortens the wait between claims.
    demo.step("The power is back, and the battery recharges")
    demo.ups.set("OL", 100)
    delays = {machine: ups.resume_after.total_seconds() for machine, ups in by_machine.items()}
    _wait_in_order(demo, "on", "mains power", delays)
    demo.step("All machines are running again")


def _wait_in_order(demo: ExamplePlayer, command: str, supply: str, delays: dict[str, float]) -> None:
    """Wait until each machine is powered "on" or "off". Raise CommandError if the order differs from the delays."""
    wait = demo.wait_until_on if command == "on" else demo.wait_until_off
    for machine in sorted(delays, key=delays.__getitem__):
        demo.step(f"After {format_age(delays[machine])} on {supply}, the operator powers {command} {machine}")
        wait(machine, after=delays[machine])
    machines = [machine for machine in demo.received(command) if machine in delays]
    for first, second in pairwise(machines):
        if (delays[first] - delays[second]) / demo.speed_up > _ORDER_MARGIN:
            raise CommandError(f"{first} was powered {command} before {second}, although its delay is longer")


def _hypervisor(demo: ExamplePlayer) -> None:
    job, vm = demo.files.find("Job"), next((slot for slot in demo.files.slots if slot.spec.depends_on), None)
    if vm is None:
        raise CommandError(f"no machine names its host. Set spec.dependsOn in {demo.files.directory}/pool.yaml")
    host = vm.spec.depends_on[0]
    demo.step(f"The Job {_key(job)[0]} needs the virtual machine {vm.name}, whose host {host} is off")
    demo.create(job)
    demo.wait_until_on(host)
    demo.step(f"The operator has powered on the host, and now starts {vm.name}")
    demo.wait_until_on(vm.name)
    _wait_for_job(demo, job)
    demo.step("The Job has finished")
    _power_off_when_idle(demo, vm.name)
    demo.step("No virtual machine needs the host, so the operator powers it off too")
    demo.wait_until_off(host, after=_idle_seconds(demo, host))
    demo.step(f"{host} is off again")


def _power_off_when_idle(demo: ExamplePlayer, *machines: str) -> None:
    seconds, subject = max(_idle_seconds(demo, name) for name in machines), " and ".join(machines)
    demo.step(f"After the idle timeout of {format_age(seconds)}, the operator powers off {subject}")
    demo.wait_until_off(*machines, after=seconds)
    demo.step(f"{subject} {'is' if len(machines) == 1 else 'are'} off again")


def _idle_seconds(demo: ExamplePlayer, machine: str) -> float:
    pool = next((slot.group for slot in demo.files.slots if slot.name == machine), None)
    for group in demo.files.pools:
        if group.name == pool and group.spec.wake_on_demand:
            return group.spec.wake_on_demand.idle_timeout.total_seconds()
    raise CommandError(f"{machine} never powers off. Set spec.wakeOnDemand of its pool in {demo.files.directory}")


def _wait_for_job(demo: ExamplePlayer, job: JsonObject) -> None:
    name, namespace = _key(job)
    demo.wait(f"the Job {name} did not finish", lambda _: demo.client.get(Job, name, namespace).succeeded)


def _running_machines(demo: ExamplePlayer) -> list[str]:
    power = demo.power()
    running = [slot.name for slot in demo.files.slots if power[slot.name] is not Power.OFF]
    if not running:
        raise CommandError(f"no machine of {demo.files.directory} is on. Check the pods' nodeSelector")
    return running


def _describe_running(demo: ExamplePlayer) -> str:
    return f"{len(_running_machines(demo))} of {len(demo.files.slots)} machines"


def _running_pods(now: PoolSnapshot, namespace: str) -> list[Pod]:
    return [pod for pod in now.pods if pod.namespace == namespace and pod.status.phase == "Running"]


def _key(body: JsonObject) -> tuple[str, str]:
    return body["metadata"]["name"], body["metadata"].get("namespace", "default")


USE_CASES: Final[dict[str, Callable[[ExamplePlayer], None]]] = {
    "backup": _backup,
    "ci-runners": _ci_runners,
    "gaming-pc": _gaming_pc,
    "hypervisor": _hypervisor,
    "nas": _nas,
    "ollama": partial(_ollama, reason="The pod needs a GPU"),
    "ollama-standalone": partial(_ollama, reason="The proxy's pod has the annotation needs-machines"),
    "power-cut": _power_cut,
}
"""The keys are the names of the pages in docs/use-cases and of the directories in examples/."""
