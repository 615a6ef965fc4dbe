"""Starts a real kube-scheduler."""

import subprocess
from contextlib import contextmanager

import yaml


@contextmanager
def running_scheduler(assets, kubeconfig, folder, *flags):
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": str(kubeconfig), "qps": 1000, "burst": 1000},
        "leaderElection": {"leaderElect": False},
        # No controller binds volumes here, so the scheduler must not wait for one after it has chosen a node.
        "profiles": [{"plugins": {"preBind": {"disabled": [{"name": "VolumeBinding"}]}}}],
    }
    (folder / "config.yaml").write_text(yaml.safe_dump(config))
    command = [assets / "kube-scheduler", f"--config={folder / 'config.yaml'}", "--secure-port=0", *flags]
    with subprocess.Popen(command) as process:
        try:
            yield process
        finally:
            process.kill()
