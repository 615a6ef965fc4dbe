"""Tests with unmodified third-party clients: the official Python client, kr8s, lightkube and kopf."""

import os
import subprocess
import sys

import lightkube
import pytest
from kubernetes import client, config, watch
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import ConfigMap
from runtime_helpers import eventually


@pytest.fixture
def core(control_plane):
    with config.new_client_from_config(str(control_plane.kubeconfig)) as api:
        yield client.CoreV1Api(api)


@pytest.mark.slow
def test_the_official_client_creates_reads_patches_and_deletes(core, namespace):
    core.create_namespaced_config_map(namespace, {"metadata": {"name": "official"}, "data": {"a": "1"}})
    patched = core.patch_namespaced_config_map("official", namespace, {"data": {"b": "2"}})
    assert patched.data == {"a": "1", "b": "2"}
    core.delete_namespaced_config_map("official", namespace)
    names = [item.metadata.name for item in core.list_namespaced_config_map(namespace).items]
    assert "official" not in names


@pytest.mark.exhaustive
def test_official_client_watch_sees_changes_in_order(core, namespace):
    start = core.list_namespaced_config_map(namespace).metadata.resource_version
    core.create_namespaced_config_map(namespace, {"metadata": {"name": "seen"}})
    core.patch_namespaced_config_map("seen", namespace, {"data": {"a": "1"}})
    core.delete_namespaced_config_map("seen", namespace)
    events = watch.Watch().stream(core.list_namespaced_config_map, namespace, resource_version=start, timeout_seconds=1)
    assert [event["type"] for event in events] == ["ADDED", "MODIFIED", "DELETED"]


KR8S_SCRIPT = """
import sys
import kr8s

api = kr8s.api(kubeconfig=sys.argv[1])
body = {"metadata": {"name": "kr8s", "namespace": sys.argv[2]}, "data": {"a": "1"}}
created = kr8s.objects.ConfigMap(body, api=api)
created.create()
created.patch({"data": {"b": "2"}})
print(sorted(kr8s.objects.ConfigMap.get("kr8s", namespace=sys.argv[2], api=api).data.items()))
created.delete()
print(created.exists())
"""


def run_script(script, *arguments):
    """Run a script and return its output lines. A subprocess is used because clients leave threads open."""
    command = [sys.executable, "-c", script, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.exhaustive
def test_kr8s_works_unchanged(control_plane, namespace):
    assert run_script(KR8S_SCRIPT, control_plane.kubeconfig, namespace) == ["[('a', '1'), ('b', '2')]", "False"]


KOPF_OPERATOR = """
import kopf

@kopf.on.create("widgets.test.example.dev")
def made(spec, patch, **_):
    patch.metadata.annotations["example.dev/made"] = str(spec["size"])

@kopf.on.update("widgets.test.example.dev", field="spec.size")
def changed(old, new, patch, **_):
    patch.metadata.annotations["example.dev/changed"] = f"{old} to {new}"

@kopf.on.delete("widgets.test.example.dev")
def gone(**_):
    pass
"""


@pytest.mark.exhaustive
def test_kopf_operator_works_unchanged(control_plane, namespace, api, widgets, widget, tmp_path):
    (tmp_path / "widgets_operator.py").write_text(KOPF_OPERATOR)
    command = [sys.executable, "-m", "kopf", "run", "--standalone", "-n", namespace, "widgets_operator.py"]
    environment = {**os.environ, "KUBECONFIG": str(control_plane.kubeconfig)}
    with (tmp_path / "log").open("w+") as log:
        operator = subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=log, stderr=log)
        try:

            def wait_for_annotation(annotation, value):
                def check():
                    assert operator.poll() is None, (tmp_path / "log").read_text()
                    return (api.get(f"{widgets}/w")["metadata"].get("annotations") or {}).get(annotation) == value

                eventually(check, 60, what=f"the operator writes {annotation}")

            api.create(widgets, widget(spec={"size": 3}))
            wait_for_annotation("example.dev/made", "3")
            api.patch(f"{widgets}/w", {"spec": {"size": 4}})
            wait_for_annotation("example.dev/changed", "3 to 4")
            api.delete(f"{widgets}/w")
            eventually(lambda: api.request("GET", f"{widgets}/w").status == 404, 60, what="the operator lets it go")
        finally:
            operator.terminate()
            operator.wait(30)


@pytest.mark.exhaustive
def test_lightkube_works_unchanged(control_plane, namespace):
    found = lightkube.KubeConfig.from_file(str(control_plane.kubeconfig))
    light = lightkube.Client(config=found, namespace=namespace, field_manager="lightkube")
    light.create(ConfigMap(metadata=ObjectMeta(name="light"), data={"a": "1"}))
    light.apply(ConfigMap(apiVersion="v1", kind="ConfigMap", metadata=ObjectMeta(name="light"), data={"b": "2"}))
    assert light.get(ConfigMap, "light").data == {"a": "1", "b": "2"}
    start = light.get(ConfigMap, "light").metadata.resourceVersion
    light.delete(ConfigMap, "light")
    kind, gone = next(iter(light.watch(ConfigMap, resource_version=start)))
    assert (kind, gone.metadata.name) == ("DELETED", "light")
