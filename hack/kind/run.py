"""`make e2e`: run the scenarios of test/e2e/cluster on a kind cluster. Unknown arguments are passed to pytest.

Exit codes: 0 if the scenarios passed; 69 if there is no container engine and nothing was run; otherwise a failure.
"""

import argparse
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import guest
from registry import published_release

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
KIND = os.environ.get("KIND", "kind")
CLUSTER = os.environ.get("KIND_CLUSTER", "homelab-e2e")
CONTROL_PLANE = f"{CLUSTER}-control-plane"
JUNIT_REPORT = "junit.xml"
TOOLS = ("kubernetes-kind=0.31.0", "kubernetes-helm=4.2.0")
# With a host name, Docker and Podman agree on the name. With a tag other than "latest", the kubelet does not pull it.
IMAGE = "localhost/homelab-autoscaler:e2e"
UPGRADE_IMAGE = f"{IMAGE}-upgrade"
# The Kubernetes API cannot send SIGKILL without SIGTERM. The list also contains containers that have already exited.
KILL_SCRIPT = """for id in $(ctr -n k8s.io containers list --quiet 'labels."io.kubernetes.container.name"==manager'); do
  ctr -n k8s.io tasks kill --signal KILL $id || true
done"""
PREPARE_WORKER = f"""set -e
command -v sshd && command -v sudo || {{ apt-get update -qq && apt-get install -qq -y openssh-server sudo; }}
ssh-keygen -A
systemctl unmask ssh
systemctl enable --now ssh
cat >/usr/local/sbin/ethtool <<'END'
{(HERE / "ethtool").read_text()}
END
chmod +x /usr/local/sbin/ethtool"""


def run(*command: str | Path, cwd: Path = ROOT) -> None:
    """Print a command and run it. Raises CalledProcessError."""
    print("+", shlex.join(map(str, command)), flush=True)
    subprocess.run(command, cwd=cwd, check=True)


def output_of(*command: str) -> str:
    """Return the output of a command. Raises CalledProcessError."""
    return subprocess.check_output(command, text=True).strip()


def is_working(engine: str) -> bool:
    """Return whether the engine is installed and its daemon, if it has one, is running."""
    try:
        subprocess.run([engine, "info"], capture_output=True, timeout=60, check=True)
    except OSError, subprocess.SubprocessError:
        return False
    return True


def install_tools() -> None:
    """Install kind and Helm into the virtual environment if one of them is not on the PATH."""
    prefix = Path(sys.prefix, "kind")
    os.environ["PATH"] += f"{os.pathsep}{prefix / 'bin'}"
    if not (shutil.which(KIND) and shutil.which("helm")):
        run("micromamba", "create", "-q", "-y", "-c", "conda-forge", "-p", prefix, "--no-deps", *TOOLS)


def build(engine: str, options: argparse.Namespace) -> None:
    """Build the working tree twice. The second build has another version number, which the operator logs."""
    run("make", "image", f"IMAGE={IMAGE}", f"ENGINE={engine}")
    if options.guest:  # Its scenarios do not upgrade the operator.
        return
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, "source")
        shutil.copytree(ROOT, copy, symlinks=True, ignore=shutil.ignore_patterns(".git", ".venv*", "build", "dist"))
        project = copy / "pyproject.toml"
        project.write_text(re.sub(r'(?m)^(version = "[^"]+)', r"\1+upgrade", project.read_text(), count=1))
        run("make", "image", f"IMAGE={UPGRADE_IMAGE}", f"ENGINE={engine}", cwd=copy)


@contextlib.contextmanager
def cluster(options: argparse.Namespace) -> Iterator[None]:
    """Create a cluster at KUBECONFIG and delete it afterwards. After a failure, keep the logs of its nodes."""
    name = f"--name={CLUSTER}"
    image = [f"--image={options.node_image}"] if options.node_image else []
    config = (guest.FILES if options.guest else HERE) / "cluster.yaml"
    try:
        run(KIND, "create", "cluster", name, f"--config={config}", "--wait=5m", "--retain", *image)
        yield
    except subprocess.CalledProcessError:
        with contextlib.suppress(subprocess.CalledProcessError):  # It fails for the workers that are off.
            run(KIND, "export", "logs", name, options.folder / "logs")
        raise
    finally:
        run(KIND, "delete", "cluster", name)


def node_names() -> list[str]:
    """Return the names of the cluster's containers."""
    return output_of(KIND, "get", "nodes", f"--name={CLUSTER}").split()


def network_setting(engine: str, container: str, name: str) -> str:
    """Return a setting of the container in kind's network, for example its IPAddress."""
    template = f"{{{{range .NetworkSettings.Networks}}}}{{{{.{name}}}}} {{{{end}}}}"
    return output_of(engine, "inspect", f"--format={template}", container).partition(" ")[0]


def prepare_nodes(engine: str, workers: list[str], images: list[str]) -> None:
    """Load the images, install sshd on the workers and move the cluster's DNS to the control plane."""
    # Cluster Autoscaler needs DNS to find the operator, and does not remove a node that runs a pod of kube-system.
    pinned = {"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": CONTROL_PLANE}}}}}
    kubectl = (engine, "exec", CONTROL_PLANE, "kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "-nkube-system")
    run(*kubectl, "patch", "deployment/coredns", f"--patch={json.dumps(pinned)}")
    for image in images:
        with tempfile.TemporaryDirectory() as folder:  # `kind load docker-image` supports only Docker.
            run(engine, "save", "--output", f"{folder}/image.tar", image)
            run(KIND, "load", "image-archive", f"--name={CLUSTER}", f"{folder}/image.tar")
    for worker in workers:
        run(engine, "exec", worker, "sh", "-c", PREPARE_WORKER)
        if engine == "docker":  # Otherwise Docker can restart a worker that has powered itself off.
            run(engine, "update", "--restart=no", worker)
        else:  # Otherwise Podman assigns new addresses at every start, unlike a LAN with DHCP reservations.
            pins = [f"--ip={network_setting(engine, worker, 'IPAddress')}"]
            pins += [f"--mac-address={network_setting(engine, worker, 'MacAddress')}"]
            run(engine, "stop", worker)
            run(engine, "network", "disconnect", "kind", worker)
            run(engine, "network", "connect", *pins, "kind", worker)
            run(engine, "start", worker)
    run(*kubectl, "rollout", "status", "deployment/coredns", "--timeout=5m")


@contextlib.contextmanager
def power_endpoint(engine: str, arguments: list[str], address: str | None) -> Iterator[str]:
    """Run the power endpoint with `arguments`, check that the control plane can reach it, and yield its URL."""
    address = address or network_setting(engine, CONTROL_PLANE, "Gateway") or "127.0.0.1"
    command = [sys.executable, HERE / "power_endpoint.py", f"--address={address}", "--wake-on-lan", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            url = process.stdout.readline().strip()
            curl = [engine, "exec", CONTROL_PLANE, "curl", "-fsS", "--noproxy", "*", "-m", "30", f"{url}/machines"]
            if not url or subprocess.call(curl, stdout=subprocess.DEVNULL):
                sys.exit(
                    f"e2e: the cluster cannot reach this computer at {url or address}: allow it in the firewall, "
                    "or pass another address of this computer with --address"
                )
            yield url
        finally:
            process.terminate()


def any_scenario_ran(report: Path) -> bool:
    """Return whether pytest's JUnit report has a test that was not skipped. `--shell` writes no report."""
    text = report.read_text() if report.exists() else ""
    return text.count("<testcase ") > text.count("<skipped ")


@contextlib.contextmanager
def record_run(engine: str, options: argparse.Namespace) -> Iterator[dict[str, str]]:
    """Yield the summary of this run. Afterwards, print it with the result and write it to result.txt."""
    started = time.monotonic() - options.setup_seconds
    report = options.folder / JUNIT_REPORT
    summary = {
        "Result": "FAILED",
        "Node image": options.node_image or "the default of kind",
        "Autoscaler": "none" if options.guest else options.autoscaler_image or "Cluster Autoscaler",
        "kind": output_of(KIND, "version"),
        "Engine": output_of(engine, "--version"),
        "Helm": output_of("helm", "version", "--short"),
    }
    try:
        report.unlink(missing_ok=True)
        yield summary
        summary["Result"] = "passed" if any_scenario_ran(report) else "NOT RUN: no scenario was started"
    finally:
        summary["Total time"] = f"{time.monotonic() - started:.0f} s"
        text = "".join(f"{name}: {value}\n" for name, value in summary.items())
        (options.folder / "result.txt").write_text(text)
        print(f"\n{text}", end="")


@contextlib.contextmanager
def timed(summary: dict[str, str], name: str, extra_seconds: int = 0) -> Iterator[None]:
    """Add the duration of the block to the summary."""
    started = time.monotonic() - extra_seconds
    try:
        yield
    finally:
        summary[name] = f"{time.monotonic() - started:.0f} s"


def set_up_workers(engine: str, options: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, str]:
    """Create a cluster whose machines are containers. Return the variables for the scenarios."""
    images = {"E2E_IMAGE": IMAGE, "E2E_UPGRADE_IMAGE": UPGRADE_IMAGE}
    if options.autoscaler_image:
        images["E2E_AUTOSCALER_IMAGE"] = options.autoscaler_image
    stack.enter_context(cluster(options))
    workers = sorted(set(node_names()) - {CONTROL_PLANE})
    prepare_nodes(engine, workers, list(images.values()))
    machines = [f"{worker}={network_setting(engine, worker, 'MacAddress')}" for worker in workers]
    url = stack.enter_context(power_endpoint(engine, [f"--engine={engine}", *machines], options.address))
    return images | {
        "E2E_POWER_URL": url,
        "E2E_VALUES": str(HERE / "values.yaml"),
        "E2E_EXEC_COMMAND": f"{engine} exec --interactive",
    }


def set_up_guest(engine: str, options: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, str]:
    """Create a cluster whose only machine is the QEMU guest. Return the variables for the scenarios."""
    guest.create_network()
    guest.create_image_disk(options.node_image, IMAGE)
    stack.enter_context(cluster(options))
    guest.boot(options.guest, options.folder / "console.log")
    clients = [f"localhost/homelab-e2e-{name}:e2e" for name in ("libnfs", "restic")]  # From vm/images.sh.
    prepare_nodes(engine, [], [IMAGE, *clients])
    guest.join(CONTROL_PLANE, network_setting(engine, CONTROL_PLANE, "IPAddress"))
    url = stack.enter_context(power_endpoint(engine, [f"--engine={guest.POWER}", f"{guest.NAME}={guest.MAC}"], None))
    values = str(guest.FILES / "values.yaml")
    return {"E2E_IMAGE": IMAGE, "E2E_POWER_URL": url, "E2E_VALUES": values, "E2E_EXEC_COMMAND": guest.SSH}


def run_scenarios(engine: str, options: argparse.Namespace, pytest_args: list[str]) -> None:
    """Build the images, create the cluster, run pytest and delete the cluster. Raises CalledProcessError."""
    install_tools()
    options.folder.mkdir(parents=True, exist_ok=True)
    os.environ.update(KIND_EXPERIMENTAL_PROVIDER=engine, KUBECONFIG=str(options.folder / "kubeconfig"))
    if CLUSTER in output_of(KIND, "get", "clusters").split():
        sys.exit(
            f'e2e: the cluster "{CLUSTER}" already exists. '
            f"Run `{KIND} delete cluster --name={CLUSTER}`, or set KIND_CLUSTER to a different name."
        )
    with record_run(engine, options) as summary, contextlib.ExitStack() as stack:
        with timed(summary, "Build time", options.setup_seconds):
            if options.build != "skip":
                build(engine, options)
        with timed(summary, "Cluster time"):
            variables = (set_up_guest if options.guest else set_up_workers)(engine, options, stack)
        if options.publish:
            with timed(summary, "Publish time"):
                host = urlsplit(variables["E2E_POWER_URL"]).hostname
                shells = [[engine, "exec", "--interactive", node, "sh"] for node in node_names()]
                shells += [[*guest.SSH.split(), guest.NAME, "sh"]] if options.guest else []
                variables |= stack.enter_context(published_release(engine, host, shells))
            summary["Chart"] = variables["E2E_CHART"]
        summary["Kubernetes"] = output_of(engine, "exec", CONTROL_PLANE, "cat", "/kind/version")
        summary["Runtime"] = output_of(engine, "exec", CONTROL_PLANE, "containerd", "--version")
        os.environ.update(
            variables,
            E2E_KILL_COMMAND=shlex.join([engine, "exec", CONTROL_PLANE, "sh", "-c", KILL_SCRIPT]),
        )
        with timed(summary, "Scenario time"):
            if options.shell:
                summary["Scenarios"] = "none, because of --shell"
                run(os.environ.get("SHELL", "sh"))
            else:
                summary["Scenarios"] = shlex.join(pytest_args) or "all"
                marker = ("vm" if options.guest else "cluster") + " or registry" * options.publish
                marker += " or walkthrough" * bool(options.guest and options.publish)
                arguments = ["-m", marker, *pytest_args, f"--junit-xml={options.folder / JUNIT_REPORT}"]
                run("make", "test-cluster", f"ARGS={shlex.join(arguments)}")


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    """Return the options of this program and the arguments for pytest."""
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--engine", choices=("docker", "podman"), help="default: the first of them that works")
    parser.add_argument("--node-image", help="kind node image, which determines the Kubernetes version")
    parser.add_argument("--autoscaler-image", help="local image to run instead of Cluster Autoscaler")
    parser.add_argument("--guest", type=Path, help="built guest that replaces the workers; set by `make e2e-vm`")
    parser.add_argument("--address", help="address of this computer for pods; default: the gateway of kind's network")
    parser.add_argument("--publish", action="store_true", help="publish to a local registry and install from it")
    parser.add_argument("--shell", action="store_true", help="start a shell instead of pytest")
    parser.add_argument("--check", action="store_true", help="only check that an engine works")
    parser.add_argument("--build", choices=("only", "skip"), help="only build the operator's images, or reuse them")
    parser.add_argument("--setup-seconds", type=int, default=0, help="time that the caller has spent on building")
    parser.add_argument(
        "--folder",
        type=lambda text: Path(text).resolve(),
        default=ROOT / "build" / "e2e" / CLUSTER,
        help="directory for the kubeconfig, the result and the logs of the nodes",
    )
    return parser.parse_known_args()


def main() -> int:
    """Return the exit code."""
    options, pytest_args = parse_arguments()
    engines = [options.engine] if options.engine else ["docker", "podman"]
    engine = next(filter(is_working, engines), None)
    if engine is None:
        advice = f"start {' or '.join(engines)}, or use `make e2e OFFLINE=1`"
        print(f"e2e: NOT RUN: no container engine is working; {advice}", file=sys.stderr)
        return os.EX_UNAVAILABLE
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Delete the cluster in this case too.
    try:
        if options.build == "only":
            build(engine, options)
        elif not options.check:
            run_scenarios(engine, options, pytest_args)
    except subprocess.CalledProcessError as error:
        sys.exit(f"e2e: FAILED: `{shlex.join(map(str, error.cmd))}` exited with code {error.returncode}")
    except FileNotFoundError as error:
        sys.exit(f"e2e: FAILED: {error.filename} was not found: install it and put it on the PATH")
    except KeyboardInterrupt:
        sys.exit("e2e: FAILED: interrupted")
    return 0


if __name__ == "__main__":
    sys.exit(main())
