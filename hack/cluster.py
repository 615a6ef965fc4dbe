"""Reads the cluster of kubectl's current context, for `make publish` and `make install`."""

import json
import subprocess
import sys
from dataclasses import dataclass

from image.build import MACHINES

GROUP = "infra.homecluster.dev"
SLOTS, POOLS = f"nodes.{GROUP}", f"groups.{GROUP}"
_ARCHITECTURE_LABEL = "kubernetes.io/arch"
_COMMAND_TIMEOUT = 600


class CommandError(Exception):
    """A program has failed. The message is its error output."""


def output_of(*command: str, stdin: str = "") -> str:
    """Return what a program prints, without its warnings. Raises CommandError."""
    try:
        result = subprocess.run(
            command, input=stdin, capture_output=True, text=True, timeout=_COMMAND_TIMEOUT, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CommandError(f"{command[0]} could not run or did not finish ({type(error).__name__}).") from error
    if result.returncode:
        raise CommandError((result.stderr or result.stdout).strip())
    return result.stdout


@dataclass(frozen=True)
class Cluster:
    """A cluster. Commands name its context, because the user may switch to another one during the build."""

    context: str
    server: str

    @classmethod
    def current(cls) -> Cluster:
        """Return the cluster of the current context. Raises CommandError."""
        config = json.loads(output_of("kubectl", "config", "view", "--minify", "--output=json"))
        return cls(config["current-context"], config["clusters"][0]["cluster"]["server"])

    def __str__(self) -> str:
        return f'the cluster "{self.context}" at {self.server}'

    def kubectl(self, *arguments: str) -> str:
        """Run kubectl and return its output. Raises CommandError."""
        return output_of("kubectl", f"--context={self.context}", "--request-timeout=20s", *arguments)

    def get(self, *arguments: str) -> list[dict]:
        """Return the objects that `kubectl get` finds. Raises CommandError."""
        found = json.loads(self.kubectl("get", *arguments, "--ignore-not-found", "--output=json") or '{"items": []}')
        return found.get("items", [found])

    def platforms(self) -> list[str]:
        """Print and return the platforms of the nodes, including machines that are off. Raises CommandError."""
        found = {node["metadata"].get("labels", {}).get(_ARCHITECTURE_LABEL) for node in self.get("nodes")}
        if len(self.get("customresourcedefinitions", SLOTS, POOLS)) == 2:
            for slot in self.get(SLOTS, "--all-namespaces"):
                record = slot["metadata"].get("annotations", {}).get(f"{GROUP}/remembered-node", "{}")
                found.add(json.loads(record).get("architecture"))
            for pool in self.get(POOLS, "--all-namespaces"):
                found.add(pool.get("spec", {}).get("template", {}).get("labels", {}).get(_ARCHITECTURE_LABEL))
        platforms = {f"linux/{architecture}" for architecture in found if architecture}
        if unsupported := ", ".join(sorted(platforms - MACHINES.keys())):
            print(f"Warning: the image is not available for {unsupported}, which some nodes use.", file=sys.stderr)
        if not (supported := sorted(platforms & MACHINES.keys())):
            sys.exit(f"No node of {self} uses {' or '.join(MACHINES)}. Add such a node, or set PLATFORM.")
        print(f'The nodes of "{self.context}" use {" and ".join(supported)}.', flush=True)
        return supported


def node_platforms() -> list[str]:
    """Return the platforms of the current cluster's nodes. Exit if they are unknown."""
    try:
        return Cluster.current().platforms()
    except CommandError as error:
        sys.exit(
            f"Cannot find the CPU architectures of your nodes: {str(error).splitlines()[-1]}\n"
            f"Select your cluster in kubectl, or set PLATFORM to {', '.join(MACHINES)} or {','.join(MACHINES)}."
        )
