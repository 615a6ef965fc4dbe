"""`make e2e`: the stories of test/e2e/cluster on a cluster of kind. Further arguments go to pytest.

Exit codes: 0 the stories passed; 69 there is no container engine, and nothing was run; any other: a failure.
"""

import argparse
import contextlib
import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.append(str(ROOT / "test" / "support"))

import previous  # noqa: E402 - found by the line above
import pytest  # noqa: E402

KIND = os.environ.get("KIND", "kind")
CLUSTER = os.environ.get("KIND_CLUSTER", "homelab-e2e")
CONTROL_PLANE = f"{CLUSTER}-control-plane"
# With a host, Docker and Podman agree on the name; with a tag other than "latest", no kubelet tries to pull it.
IMAGE = "localhost/homelab-autoscaler:e2e"
PREVIOUS_IMAGE = f"{IMAGE}-previous"
# Through the API a container is only ever asked to end. The runtime kills it.
KILL = "crictl stop --timeout 0 $(crictl ps --quiet --name '^manager$')"


def run(*command: str | Path) -> None:
    """Show a command and run it. Raises CalledProcessError."""
    print("+", shlex.join(map(str, command)), flush=True)
    subprocess.run(command, cwd=ROOT, check=True)


def words_of(*command: str) -> list[str]:
    """What a command prints. Raises CalledProcessError."""
    return subprocess.check_output(command, text=True).split()


def answers(engine: str) -> bool:
    """Whether it is there; a client without its daemon is not."""
    try:
        subprocess.run([engine, "info"], capture_output=True, timeout=60, check=True)
    except (OSError, subprocess.SubprocessError):
        return False
    return True


def build(engine: str) -> dict[str, str]:
    """Build this release and the one before; returns the variables that name their images."""
    run("make", "image", f"IMAGE={IMAGE}", f"ENGINE={engine}")
    try:
        run(engine, "build", "--tag", PREVIOUS_IMAGE, previous.release().root)
    except pytest.skip.Exception:
        return {"E2E_IMAGE": IMAGE}  # A checkout without history: the story of the upgrade will say so.
    return {"E2E_IMAGE": IMAGE, "E2E_PREVIOUS_IMAGE": PREVIOUS_IMAGE}


@contextlib.contextmanager
def cluster(options: argparse.Namespace) -> Iterator[None]:
    """A new cluster, at KUBECONFIG, for the block. After a failure the logs of its nodes are kept."""
    name = f"--name={CLUSTER}"
    image = [f"--image={options.node_image}"] if options.node_image else []
    try:
        run(KIND, "create", "cluster", name, f"--config={HERE / 'cluster.yaml'}", "--wait=5m", "--retain", *image)
        yield
    except subprocess.CalledProcessError:
        with contextlib.suppress(subprocess.CalledProcessError):  # It fails for the workers that are off.
            run(KIND, "export", "logs", name, options.folder / "logs")
        raise
    finally:
        if options.keep:
            print(f"Kept: KUBECONFIG={os.environ['KUBECONFIG']}; `{KIND} delete cluster {name}` removes it")
        else:
            run(KIND, "delete", "cluster", name)


def furnish(engine: str, images: list[str]) -> None:
    """Give every node the images, while all are on, and keep the cluster's DNS off the machines."""
    for image in images:
        with tempfile.TemporaryDirectory() as folder:  # `kind load docker-image` knows Docker alone.
            run(engine, "save", "--output", f"{folder}/image.tar", image)
            run(KIND, "load", "image-archive", f"--name={CLUSTER}", f"{folder}/image.tar")
    # Cluster Autoscaler needs it to find the manager, and gives back no machine with a pod of kube-system.
    pinned = {"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": CONTROL_PLANE}}}}}
    kubectl = (engine, "exec", CONTROL_PLANE, "kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "-nkube-system")
    run(*kubectl, "patch", "deployment/coredns", f"--patch={json.dumps(pinned)}")
    run(*kubectl, "rollout", "status", "deployment/coredns", "--timeout=5m")


@contextlib.contextmanager
def power_endpoint(engine: str, address: str | None) -> Iterator[str]:
    """Serves the workers for the block; gives its URL, which the control plane was seen to reach."""
    gateway = "--format={{range .NetworkSettings.Networks}}{{.Gateway}} {{end}}"
    address = address or next(iter(words_of(engine, "inspect", gateway, CONTROL_PLANE)), "127.0.0.1")
    workers = sorted(set(words_of(KIND, "get", "nodes", f"--name={CLUSTER}")) - {CONTROL_PLANE})
    command = [sys.executable, HERE / "power_endpoint.py", f"--engine={engine}", f"--address={address}", *workers]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            url = process.stdout.readline().strip()
            look = [engine, "exec", CONTROL_PLANE, "curl", "-fsS", "--noproxy", "*", "-m", "30", f"{url}/machines"]
            if not url or subprocess.call(look, stdout=subprocess.DEVNULL):
                sys.exit(
                    f"e2e: the cluster does not reach this computer at {url or address}: let it through the firewall, "
                    "or name another address of this computer with --address"
                )
            yield url
        finally:
            process.terminate()


def tell(engine: str, options: argparse.Namespace, for_pytest: list[str]) -> None:
    """Build, create, load, run the stories, delete. Raises CalledProcessError for the step that failed."""
    options.folder.mkdir(parents=True, exist_ok=True)
    os.environ.update(KIND_EXPERIMENTAL_PROVIDER=engine, KUBECONFIG=str(options.folder / "kubeconfig"))
    if CLUSTER in words_of(KIND, "get", "clusters"):
        sys.exit(f'e2e: there is a cluster "{CLUSTER}": `{KIND} delete cluster --name={CLUSTER}`, or set KIND_CLUSTER')
    images = build(engine)
    with cluster(options):
        furnish(engine, list(images.values()))
        with power_endpoint(engine, options.address) as url:
            kill = shlex.join([engine, "exec", CONTROL_PLANE, "sh", "-c", KILL])
            os.environ.update(images, E2E_POWER_URL=url, E2E_POWER_URL_IN_CLUSTER=url, E2E_KILL_COMMAND=kill)
            run("make", "test-cluster", f"ARGS={shlex.join(for_pytest)}")


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--engine", choices=("docker", "podman"), help="by default the first of them that answers")
    parser.add_argument("--node-image", help="kind's image of a node, and so the version of Kubernetes")
    parser.add_argument("--address", help="of this computer, for pods; by default the gateway of kind's network")
    parser.add_argument("--keep", action="store_true", help="do not delete the cluster")
    parser.add_argument("--check", action="store_true", help="only look for an engine")
    parser.add_argument(
        "--folder",
        type=lambda text: Path(text).resolve(),
        default=ROOT / "build" / "e2e" / CLUSTER,
        help="for the kubeconfig and the logs of nodes",
    )
    options, for_pytest = parser.parse_known_args()
    engines = [options.engine] if options.engine else ["docker", "podman"]
    engine = next(filter(answers, engines), None)
    if engine is None:
        print(f"e2e: NOT RUN: no container engine answers; start {' or '.join(engines)}", file=sys.stderr)
        return os.EX_UNAVAILABLE
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The cluster is deleted then too.
    try:
        if not options.check:
            tell(engine, options, for_pytest)
    except subprocess.CalledProcessError as error:
        sys.exit(f"e2e: FAILED: `{shlex.join(map(str, error.cmd))}` ended with code {error.returncode}")
    except FileNotFoundError as error:
        sys.exit(f"e2e: FAILED: there is no program {error.filename}: put it on the PATH")
    except KeyboardInterrupt:
        sys.exit("e2e: FAILED: interrupted")
    return 0


if __name__ == "__main__":
    sys.exit(main())
