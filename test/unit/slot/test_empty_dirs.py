"""Which `emptyDir` volumes hold data, as the pod cache sees them."""

import pytest

from homelab_autoscaler.demand.pod_fit.pods import PodSummary, trim_pod

SCRATCH = """
/tmp /tmp/ //tmp tmp /tmp/work /data/../tmp /var/tmp /run /run/lock /var/run/nats /var/lock /dev/shm
/var/cache/nginx /cache /app/cache/thumbnails /root/.cache /home/app/.cache/pip /helm-cache /app/tmp
/var/log /var/log/nginx /logs /app/logs /opt/app/log
"""
DATA = """
/ /data /var /var/lib/grafana /tmp/../data /tmp/.. /var/log/../lib/mysql /tmpdata /runner /srv/run /var/logs2 /catalog
/var/lib/cachet /var/lib/memcache /home/app /app/logs/db /var/lib/etcd/log /app/data/log /kafka/logs /kafka-logs
"""


def container(*paths, **fields):
    return {
        "name": "c",
        "volumeMounts": [{"name": "v", "mountPath": path, "subPath": "tmp"} for path in paths],
    } | fields


def state_of(**spec):
    body = {"metadata": {"name": "app"}, "spec": {"volumes": [{"name": "v", "emptyDir": {}}], **spec}}
    return PodSummary.from_json(trim_pod(body)).state


def test_only_a_scratch_path_holds_no_data():
    paths = SCRATCH.split() + DATA.split()
    assert [path for path in paths if state_of(containers=[container(path)]).empty_dir] == DATA.split()


@pytest.mark.parametrize(
    "spec",
    [
        {"containers": [container("/run", "/data")]},
        {"containers": [container("/run"), container("/data")]},
        {"containers": [container("/run")], "initContainers": [container("/data")]},
        {"containers": [container()], "initContainers": [container("/data", restartPolicy="Always")]},
    ],
)
def test_one_mount_at_a_data_path_is_enough(spec):
    assert state_of(**spec).empty_dir == "v"


def test_volume_that_is_not_mounted_holds_no_data():
    other = {"name": "c", "volumeMounts": [{"name": "other", "mountPath": "/data"}]}
    assert not state_of(containers=[other]).empty_dir


def test_volume_holds_data_if_the_mounts_cannot_be_read():
    assert state_of(containers=[{"name": "c", "volumeMounts": "invalid"}]).empty_dir == "v"


def test_mounts_do_not_change_the_template_digest_that_claims_and_backoffs_store():
    containers, init_containers = [container("/data", image="app")], [container("/data", name="i", image="app")]
    assert state_of(containers=containers, initContainers=init_containers).template == "51dc9e217bf4"
