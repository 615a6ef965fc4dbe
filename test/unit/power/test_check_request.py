"""How the operator turns `spec.activityCheck` into a Job."""

from dataclasses import replace

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.redaction import ReportRedactor
from homelab_autoscaler.lifecycle.jobs.command import (
    build_activity_check_command,
    build_power_command,
    check_request,
    configure_driver_container,
    with_activity_check,
)
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.power.request import ENV_REQUEST, PowerAction, PowerRequest

CHECK = {"ssh": {"secretName": "check"}}


def slot_with(check, **spec):
    spec = {"kubernetesNodeName": "desk", "activityCheck": check, **spec}
    return Node.from_json({"metadata": {"name": "desk"}, "spec": spec})


def is_optional_by_secret(request):
    volumes = configure_driver_container({"name": "power", "env": []}, request)
    return {volume["secret"]["secretName"]: "optional" in volume["secret"] for volume in volumes}


def test_jobs_mount_both_keys_and_start_without_the_secret_of_the_check():
    slot = slot_with(CHECK, power={"shutdown": {"ssh": {"secretName": "off"}}})
    query = build_activity_check_command(slot, check_request(slot), "image").request
    shutdown = replace(build_power_command(slot, PowerAction.OFF, "image").request, check=query.check)
    assert is_optional_by_secret(query) == {"check": True, "off": True}
    assert is_optional_by_secret(shutdown) == {"check": True, "off": False}


def test_check_of_a_slot_with_scripts_gets_the_nodes_and_keys_of_the_shutdown():
    volume = {"name": "key", "mountPath": "/key", "secretName": "off"}
    slot = slot_with(CHECK, shutdownPodSpec={"image": "script", "nodeSelector": {"lan": "office"}, "volumes": [volume]})
    command = build_activity_check_command(slot, check_request(slot), "operator")
    assert (command.pod.image, command.pod.node_selector) == ("operator", {"lan": "office"})
    assert is_optional_by_secret(command.request) == {"check": True, "off": True}


def test_script_follows_the_check_and_cannot_read_its_key():
    slot = slot_with({"ssh": CHECK["ssh"] | {"command": "echo $(JOB_NAME) $$"}}, shutdownPodSpec={"image": "script"})
    command = with_activity_check(build_power_command(slot, PowerAction.OFF, ""), check_request(slot), "operator")
    pod = build_job("job", "shutdown", slot, None, command, JobOptions())["spec"]["template"]["spec"]
    (check,), (script,) = pod["initContainers"], pod["containers"]
    assert (len(check["volumeMounts"]), script["volumeMounts"]) == (1, [])
    request = next(entry["value"] for entry in check["env"] if entry["name"] == ENV_REQUEST)
    assert "$" not in request, "the kubelet would expand it"
    assert PowerRequest.from_json(request).check == check_request(slot)


def test_check_with_an_unknown_method_makes_the_slot_unsupported():
    assert not slot_with(CHECK, power={"ipmi": {}}).spec.unsupported_reason
    assert slot_with({"agent": {}}, power={"ipmi": {}}).spec.unsupported_reason.startswith("spec.activityCheck")


def test_bug_report_masks_the_command_and_request_of_a_check():
    request = {"path": "/sesame", "headers": {"Key": "sesame"}, "body": "sesame"}
    slot = slot_with({"ssh": {"command": "sesame"}, "http": {"request": request}})
    assert "sesame" not in str(ReportRedactor().mask_fields(slot.to_json()))
