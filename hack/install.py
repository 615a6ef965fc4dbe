"""Build the image for a cluster's nodes, install or upgrade the operator there, and install the CLI.

Every step can be repeated. After a failure or Ctrl-C, the same command continues.
"""

import contextlib
import http.client
import json
import os
import re
import shlex
import shutil
import ssl
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import TYPE_CHECKING

from cluster import SLOTS, Cluster, CommandError, output_of
from image.build import ENGINES, ROOT, check_platform, parse_platforms, project_version, run, working_engine
from publish import HTTP_FIX, HTTP_GUIDE, NAME, build_all, create_argument_parser, parse_registry, push_image

if TYPE_CHECKING:
    import argparse

NAMESPACE = f"{NAME}-system"
CHART = ROOT / "charts" / NAME
MIN_KUBERNETES = "1.30"
MIN_VERSIONS = {("helm", "version", "--short"): "3.14", ("pipx", "--version"): "1.1"}
TOOLS = {
    "kubectl": "https://kubernetes.io/docs/tasks/tools/",
    "helm": "https://helm.sh/docs/intro/install/",
    "pipx": "https://pipx.pypa.io",
}
FIRST_VALUES = {"wakeOnLan": {"enabled": True}}
ROLLOUT_TIMEOUT = 300
SCHEDULING_TIMEOUT = 30
"""Seconds for which a pod may fit on no node, for example because the pod that it replaces is still stopping."""
PULL_FAILURES = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull")
FAILURES = (*PULL_FAILURES, "CrashLoopBackOff")
_REVISION = "deployment.kubernetes.io/revision"
_AGAIN = "Then run the same command again."


class RolloutError(Exception):
    """The operator's new pod does not start. The message has the cause and the fix."""


def parse_version(text: str) -> tuple[int, ...]:
    """Return the major and minor number of a version such as v1.34.3+k3s1."""
    return tuple(map(int, re.findall(r"\d+", text)[:2]))


def check_tools(engine: str | None) -> str:
    """Return the container engine. Exit if a program is missing or too old."""
    missing = [f"{name} ({address})" for name, address in TOOLS.items() if not shutil.which(name)]
    if not any(map(shutil.which, [engine] if engine else ENGINES)):
        missing.append(engine or "Docker, Podman or Buildah")
    if missing:
        sys.exit("\n  ".join(["Install these programs and add them to your PATH:", *missing]) + f"\n{_AGAIN}")
    for (name, *arguments), minimum in MIN_VERSIONS.items():
        if parse_version(found := output_of(name, *arguments).strip()) < parse_version(minimum):
            sys.exit(f"{name} {found} is too old. Install version {minimum} or later ({TOOLS[name]}). {_AGAIN}")
    engine = engine or working_engine()
    run(engine, "info", capture=True, hint="Start it, or set ENGINE to another container engine.")
    if engine == "docker":
        run(engine, "buildx", "version", capture=True, hint="Install Docker's buildx plugin.")
    return engine


def check_cluster() -> Cluster:
    """Return the current cluster. Exit unless it is reachable and new enough, and the user is its administrator."""
    try:
        cluster = Cluster.current()
        print(f"Installing into {cluster}.", flush=True)
        version = json.loads(cluster.kubectl("get", "--raw=/version"))["gitVersion"]
    except CommandError as error:
        sys.exit(
            f"Cannot reach a cluster: {str(error).splitlines()[-1]}\n"
            f"Set KUBECONFIG, or select your cluster with `kubectl config use-context`. {_AGAIN}"
        )
    if parse_version(version) < parse_version(MIN_KUBERNETES):
        sys.exit(f"Kubernetes {version} is too old. Upgrade the cluster to {MIN_KUBERNETES} or later. {_AGAIN}")
    try:
        cluster.kubectl("auth", "can-i", "*", "*", "--all-namespaces", "--quiet")
    except CommandError:
        sys.exit(
            f'The user of the context "{cluster.context}" is not a cluster administrator, but the chart creates CRDs '
            f"and ClusterRoles. Select a context whose user has the role cluster-admin. {_AGAIN}"
        )
    return cluster


def check_owner(cluster: Cluster) -> None:
    """Exit if the cluster has an installation that is not the Helm release of this script."""
    for crd in cluster.get("customresourcedefinition", SLOTS):
        if f"{NAME}.dev/schema" not in crd["metadata"].get("annotations", {}):
            sys.exit(
                f"The CRD {SLOTS} belongs to homecluster-dev/homelab-autoscaler. "
                "Follow docs/integrations/migrate-from-homelab-autoscaler.md instead."
            )
    # Every installation has this object, whatever its names and namespace, and an uninstall removes it.
    for marker in cluster.get("priorityclass", f"{NAME}-job"):
        keys = marker["metadata"].get("labels", {}) | marker["metadata"].get("annotations", {})
        release, namespace = (keys.get(f"meta.helm.sh/release-{part}") for part in ("name", "namespace"))
        if any(".toolkit.fluxcd.io/" in key for key in keys):
            owner = "Flux"
        elif not release or "argocd.argoproj.io/tracking-id" in keys:
            owner = "Argo CD or Kustomize"
        elif (release, namespace) != (NAME, NAMESPACE):
            owner = f'the Helm release "{release}" in the namespace "{namespace}"'
        else:
            continue
        sys.exit(
            f"The operator is already installed by {owner}, so nothing was changed. To upgrade it, push the image "
            "with `make publish`, and update that installation (see docs/guides/upgrade.md)."
        )


def connection_error(url: str) -> str:
    """Return why a server does not answer, or "" if it does. A request for a login is an answer."""
    # No credentials are sent. The engine verifies the certificate, and may trust other CAs than Python.
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        urllib.request.urlopen(url, timeout=10, context=context).close()  # noqa: S310 - HTTP or HTTPS
    except urllib.error.HTTPError as error:
        error.close()
        return str(error) if error.code >= 500 else ""
    except (OSError, http.client.HTTPException) as error:
        return str(getattr(error, "reason", error))
    return ""


def check_registry(registry: str, *, insecure: bool) -> None:
    """Exit unless the registry answers."""
    host = registry.partition("/")[0]
    if not (error := connection_error(f"https://{host}/v2/")):
        return
    if connection_error(f"http://{host}/v2/"):
        sys.exit(f'Cannot reach the registry {host}: {error}. Start it, or correct REGISTRY "{registry}".')
    if not insecure:
        sys.exit(f"The registry {host} uses HTTP instead of HTTPS. If you trust the network, {HTTP_FIX}")


class Release:
    """The operator's Helm release. Its methods raise CommandError."""

    def __init__(self, cluster: Cluster, helm_flags: list[str]) -> None:
        self._cluster = cluster
        self._helm_flags = helm_flags

    def recover(self) -> None:
        """Leave the state of an interrupted operation or a rejected uninstall, in which Helm rejects upgrades."""
        for last in self._history()[-1:]:
            if last["status"].startswith("pending-") or last["status"] == "uninstalling":
                print(f'The Helm release is "{last["status"]}". Applying its last revision again.', flush=True)
                # An earlier revision could have older CRDs and values. Even a failed rollback ends the state.
                with contextlib.suppress(CommandError):
                    self._helm("rollback", NAME, str(last["revision"]))

    def apply(self, *flags: str) -> dict:
        """Install or upgrade the chart with the values of the last revision, and return Helm's record of it."""
        is_new = all(entry["status"] == "uninstalled" for entry in self._history()[-1:])
        command = ["install", "--replace", "--create-namespace"] if is_new else ["upgrade", "--reset-then-reuse-values"]
        # Later values take precedence. --wait would also wait for the agent's pods on machines that are off.
        arguments = [*command, NAME, str(CHART), "--values=-", *self._helm_flags, *flags, "--output=json"]
        return json.loads(self._helm(*arguments, stdin=json.dumps(FIRST_VALUES if is_new else {})))

    def roll_out(self, repository: str, digest: str) -> str:
        """Run the image, and return the chart's notes. Exit if that fails, after restoring the running version."""
        earlier = [entry["revision"] for entry in self._history() if entry["status"] in {"deployed", "superseded"}]
        stuck = [pod["metadata"]["name"] for pod in self._operator("pods") if _waiting(pod).get("reason") in FAILURES]
        image = f"--set-string=image.repository={repository},image.tag={project_version()},image.digest={digest}"
        try:
            notes = self.apply(image)["info"]["notes"]
            if stuck:  # Otherwise the kubelet waits up to five minutes before its next attempt.
                self._kubectl("delete", "pod", *stuck, "--ignore-not-found", "--wait=false")
            self._wait()
        except (CommandError, RolloutError) as error:
            sys.exit(f"{error}\n{_AGAIN}{self._restore(earlier)}")
        return notes

    def _wait(self) -> None:
        """Wait until all pods of the operator are new and ready. Raises RolloutError."""
        print("Waiting for the operator to start.", flush=True)
        started = time.monotonic()
        while True:
            pods, seconds = [], time.monotonic() - started
            (deployment,) = self._operator("deployments")
            status = deployment.get("status", {})
            if status.get("observedGeneration") == deployment["metadata"]["generation"]:
                counts = {status.get(key, 0) for key in ("replicas", "updatedReplicas", "availableReplicas")}
                if counts == {deployment["spec"]["replicas"]}:
                    return
                pods = self._newest_pods(deployment)
            for pod in pods:
                self._check_pod(pod, seconds)
            if seconds > ROLLOUT_TIMEOUT:
                events = self._kubectl("events", "--types=Warning").splitlines()[-5:]
                summary = f"The operator is not ready after {ROLLOUT_TIMEOUT} seconds. Fix what these events report:"
                raise RolloutError("\n".join([summary, *events]))
            time.sleep(1)

    def _check_pod(self, pod: dict, seconds: float) -> None:
        """Raise RolloutError if the pod will not start without the user's help."""
        waiting, node = _waiting(pod), pod["spec"].get("nodeName")
        if waiting.get("reason") in PULL_FAILURES:
            raise RolloutError(
                f"The node {node} cannot pull the image: {waiting.get('message', waiting['reason'])}\n"
                "Check that the nodes can reach REGISTRY under this name. If it uses HTTP or a private CA, allow that "
                f"in their container runtime ({HTTP_GUIDE}). If it needs a login, create a pull Secret in {NAMESPACE} "
                "and in the pools' namespace, and add HELM_FLAGS='--set imagePullSecrets[0].name=SECRET'."
            )
        if waiting.get("reason") == "CrashLoopBackOff":
            try:
                log = self._kubectl("logs", pod["metadata"]["name"], "--container=manager", "--tail=10").strip()
            except CommandError as error:
                log = f"Its log cannot be read: {error}"
            fix = (
                "Add its platform to PLATFORM."
                if "exec format error" in log
                else "Override wrong values in HELM_FLAGS."
            )
            raise RolloutError(f"The operator crashes on the node {node}:\n{log}\n{fix}")
        for condition in pod["status"].get("conditions", []):
            if condition.get("reason") == "Unschedulable" and seconds > SCHEDULING_TIMEOUT:
                raise RolloutError(
                    f"The operator fits on no node: {condition['message']}\n"
                    "It needs a node that is in no pool. If that node has other taints than those of a "
                    "control plane, set `tolerations` in HELM_FLAGS."
                )

    def _restore(self, revisions: list[int]) -> str:
        """Roll back to the revision whose operator is still running, if there is one. Return a note for the user.

        Its pod alone is not enough, because Wake-on-LAN Jobs are admitted only with the Deployment's image.
        """
        try:
            match list({_manager(pod["spec"])["image"] for pod in self._operator("pods") if _is_ready(pod)}):
                case [image]:
                    for revision in reversed(revisions):
                        if f'"{image}"' in self._helm("get", "manifest", NAME, f"--revision={revision}"):
                            self._helm("rollback", NAME, str(revision))
                            return " The upgrade was rolled back, and the previous operator is still running."
        except CommandError as error:
            return f" The rollback failed, so machines may not wake until then: {error}"
        return ""

    def _newest_pods(self, deployment: dict) -> list[dict]:
        revision = deployment["metadata"]["annotations"].get(_REVISION)
        owners = {
            replica_set["metadata"]["uid"]
            for replica_set in self._operator("replicasets")
            if replica_set["metadata"].get("annotations", {}).get(_REVISION) == revision
        }
        return [
            pod
            for pod in self._operator("pods")
            if any(owner["uid"] in owners for owner in pod["metadata"].get("ownerReferences", []))
        ]

    def _operator(self, kind: str) -> list[dict]:
        """Return the operator's objects of a kind. Values can change their names and labels, but not the container."""
        return [
            found
            for found in self._cluster.get(kind, f"--namespace={NAMESPACE}")
            if _manager(found["spec"].get("template", found)["spec"]) and "deletionTimestamp" not in found["metadata"]
        ]

    def _history(self) -> list[dict]:
        try:
            return json.loads(self._helm("history", NAME, "--output=json"))
        except CommandError as error:
            if "release: not found" not in str(error):
                raise
            return []

    def _helm(self, *arguments: str, stdin: str = "") -> str:
        target = [f"--kube-context={self._cluster.context}", f"--namespace={NAMESPACE}"]
        return output_of("helm", *arguments, *target, stdin=stdin)

    def _kubectl(self, *arguments: str) -> str:
        return self._cluster.kubectl(*arguments, f"--namespace={NAMESPACE}")


def _manager(spec: dict, key: str = "containers") -> dict:
    return next((container for container in spec.get(key, []) if container["name"] == "manager"), {})


def _waiting(pod: dict) -> dict:
    return _manager(pod["status"], "containerStatuses").get("state", {}).get("waiting", {})


def _is_ready(pod: dict) -> bool:
    return _manager(pod["status"], "containerStatuses").get("ready", False)


def install_cli() -> str:
    """Install or replace the CLI. Return a note for the user if the shell would not find it."""
    print("Installing the CLI with pipx.", flush=True)
    hint = f"The operator is running, but the CLI is not installed. Fix the error above. {_AGAIN}"
    run("pipx", "install", "--force", f"--python={sys.executable}", f"{ROOT}[drivers]", capture=True, hint=hint)
    folder = Path(output_of("pipx", "environment", "--value=PIPX_BIN_DIR").strip())
    found = shutil.which(NAME)
    if not found:
        return f"{folder} is not on your PATH. Run `pipx ensurepath` and open a new terminal.\n"
    if not Path(found).samefile(folder / NAME):
        return f"Your PATH finds {found} instead of the new {folder / NAME}. Remove it, or reorder your PATH.\n"
    return ""


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    """Return the options and the flags for the engine. Exit if one is invalid."""
    options, flags = create_argument_parser(__doc__).parse_known_args()
    options.platforms = parse_platforms(options.platform)
    options.registry = parse_registry(options.registry, "install")
    try:
        options.helm_flags = shlex.split(os.environ.get("HELM_FLAGS", ""))
    except ValueError as error:
        sys.exit(f"HELM_FLAGS is invalid: {error}. Quote it as in a shell.")
    for flag in options.helm_flags:
        if flag.startswith(("-n", "--namespace", "--kube", "--dry-run")):
            sys.exit(
                f"HELM_FLAGS cannot contain {flag.partition('=')[0]}. This command installs into {NAMESPACE} in "
                "kubectl's current context. Remove the flag, or use the steps in docs/getting-started/install.md."
            )
    return options, flags


def main() -> None:
    """Check everything that can fail without an image, and then build and install."""
    options, flags = parse_arguments()
    engine = check_tools(options.engine)
    cluster = check_cluster()
    check_owner(cluster)
    check_registry(options.registry, insecure=options.insecure)
    platforms = options.platforms or cluster.platforms()
    for platform in platforms:
        check_platform(engine, platform, flags)
    release = Release(cluster, options.helm_flags)
    release.recover()
    release.apply("--dry-run=server")

    repository = f"{options.registry}/{NAME}"
    image = f"{repository}:{project_version()}"
    digest = push_image(engine, image, build_all(engine, image, platforms, flags), insecure=options.insecure)
    print(f"Installing the chart into {cluster}.", flush=True)
    notes = release.roll_out(repository, digest)
    path_note = install_cli()
    print(
        "", notes.partition("\nNext, ")[0].strip(), f"\n{path_note}Next, add your machines:\n\n  {NAME} init", sep="\n"
    )


if __name__ == "__main__":
    try:
        main()
    except CommandError as failure:
        sys.exit(f"{failure}\nFix this error. HELM_FLAGS passes flags to Helm. {_AGAIN}")
    except KeyboardInterrupt:
        sys.exit("Interrupted. Run the same command again to finish the installation.")
