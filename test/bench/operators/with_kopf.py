"""Benchmark operator on kopf. It patches the status of each Widget once.

kopf runs one task per object. With a worker limit, each task would block a worker until its object has been idle for
seconds, so no limit is set.
"""

import logging
import os
import sys

import kopf


@kopf.on.startup()
def configure(settings: kopf.OperatorSettings, **_) -> None:
    """Disable the kopf features that this task does not need."""
    settings.posting.enabled = False
    settings.scanning.disabled = True


@kopf.on.login()
def login(**kwargs):
    """Log in with the kubeconfig, without loading an API client library."""
    return kopf.login_with_kubeconfig(**kwargs)


@kopf.on.event("bench.example", "v1", "widgets")
async def see(status, patch, type, **_) -> None:  # noqa: A002 - kopf's name
    """Writes status.seen where it is missing."""
    if type != "DELETED" and not status.get("seen"):
        patch.status["seen"] = True


def main() -> None:
    """Argument: kubeconfig."""
    os.environ["KUBECONFIG"] = sys.argv[1]
    logging.basicConfig(level=logging.WARNING)
    kopf.run(clusterwide=True, standalone=True)


if __name__ == "__main__":
    main()
