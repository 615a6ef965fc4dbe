"""The `init` command with a running operator and real SSH, IPMI and Redfish servers."""

import hashlib
import json
import re
import socket
import ssl
from contextlib import ExitStack
from functools import cache
from unittest.mock import Mock

import asyncssh
import pytest
import yaml
from devices.ipmi import IpmiBmc
from devices.openssh import FreshMachine, OpenSshMachine
from devices.sushy import SushyBmc
from driver_pages import yaml_documents
from installed.cluster import OPERATOR_NAMESPACE, InstalledCluster
from installed.init_lab import NO_CHECK, PASTE, Lab, plug_flags
from web_site import WebClient, serve_with_sign_in

from homelab_api import names
from homelab_api.core import CoreNode, Pod, Secret
from homelab_api.core.scheduling import DaemonSetManifest
from homelab_api.driver_catalog import DRIVERS
from homelab_api.v2alpha1 import Group, Node, SlotPower
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.init.installation import Installation
from homelab_autoscaler.install.roles import AUTOSCALER, MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.runtime import SystemClock

pytestmark = pytest.mark.timeout(400)


def ipmi_flags(bmc):
    settings = {"address": "127.0.0.1", "port": bmc.port, "username": bmc.secrets["username"]}
    return ["--power=ipmi", *(f"--set=ipmi.{name}={value}" for name, value in settings.items())]


@pytest.mark.partners
def test_flags_add_machines_with_different_drivers_and_power_nothing_off(lab):
    mini, server = lab.machine("mini"), lab.machine("server")
    with lab.device(FreshMachine) as sshd, lab.device(IpmiBmc) as bmc:
        settings = ["wakeOnLan.mac=52:54:00:12:34:56", "ssh.host=127.0.0.1", f"ssh.port={sshd.port}"]
        settings += ["ssh.user=root"]
        flags = [server, *ipmi_flags(bmc), f"--power={mini}:wol+ssh", *(f"--set={text}" for text in settings)]
        flags += ["--secret-file=ipmi.password=-", "--apply"]

        first = lab.init(*flags, stdin=bmc.secrets["password"]).stdout

        assert f"PASS  {server}" in first
        written = lab.file.read_text()
        assert lab.slots_in_file()[mini]["power"]["shutdown"]["ssh"]["hostKey"] in sshd.settings()["hostKey"]
        assert not re.search(f"{bmc.secrets['password']}|PRIVATE KEY", written + first)
        failed = lab.init(mini, code=1)
        assert f"FAIL  {mini}" in failed.stdout, "the key is not authorized yet"
        assert f"keeps {mini} on until" in failed.stdout
        assert "The pool stays active" in failed.stderr

        (block,) = re.findall(r"(?ms)^sudo sh .*?^EOF$", first)
        sshd.paste(block)
        second = lab.init(*flags, stdin=bmc.secrets["password"]).stdout

        assert re.search(f"(PASS|WARN)  {mini}: .*logged in", second)
        assert block in second
        assert [name for name, spec in lab.slots_in_file().items() if "activityCheck" in spec] == [mini]
        assert lab.file.read_text() == written
        assert sshd.commands() == bmc.commands() == []
    assert {lab.cluster.client.get(Node, name, POOLS_NAMESPACE).status.phase for name in (mini, server)} == {"ready"}
    assert lab.cluster.kubectl("apply", "-f", str(lab.file)).stderr == ""
    assert lab.claim_sources() == {mini: "PowerTest", server: "PowerTest"}


@pytest.mark.exhaustive
def test_only_machines_that_pass_the_offered_power_test_stop_waiting(lab):
    nodes = tested, declined = lab.machine(0), lab.machine(1)
    flags = ["--power=redfish", f"--set=redfish.address={lab.bmc_url}", "--set=redfish.username=admin"]
    flags += ["--secret-file=redfish.password=-", "--autoscaling=none"]
    flags += [f"--set={node}:redfish.system={node}" for node in nodes]
    assert "from Git or with kubectl do not wait" in lab.init(*nodes, *flags, stdin="s3cret").stdout
    select, decline = ("Which nodes", " ".join(nodes)), (f"Test {declined} now", "")

    lab.init_in_terminal(select, ("Apply", ""), (f"Test {tested} now", "y"), decline, flags=[NO_CHECK])
    screen = lab.init_in_terminal(select, decline, flags=[NO_CHECK])

    assert lab.claim_sources() == {tested: "Adopt", declined: "PowerTest"}
    assert re.findall(r"power test (\S+) --yes", screen) == [declined]


@pytest.mark.exhaustive
def test_terminal_dialogue_pins_the_certificate_and_hides_the_password(lab):
    server = lab.machine("server")
    control_plane = {"metadata": {"name": "cp", "labels": {"node-role.kubernetes.io/control-plane": ""}}}
    lab.cluster.client.create_json(CoreNode, control_plane, None)
    with lab.device(SushyBmc) as bmc:
        screen = lab.init_in_terminal(
            ("Which nodes", "cp"),
            ("Try again", ""),
            ("Which nodes", server),
            ("Autoscaling", "5"),
            ("Try again", ""),
            ("Autoscaling", ""),
            ("Number", "4"),
            ("redfish.address", f"127.0.0.1:{bmc.port}"),
            ("redfish.username", "admin"),
            ("redfish.password", bmc.secrets["password"]),
            ("Watts", ""),
            ("Keep .* on while", ""),
            ("Apply", ""),
            ("Test .* now", ""),
        )

    assert re.search(r"cp +no, it is a control plane node", screen)
    assert f"PASS  {server}" in screen
    assert f"power test {server}" in screen
    assert re.search(r"(?s)powers off each machine, .* for 10m.*\nApply", screen), (
        "the user is told before the decision"
    )
    assert lab.cluster.client.get(Group, lab.pool, POOLS_NAMESPACE).spec.wake_on_demand.pods == "All"
    assert bmc.secrets["password"] not in screen
    certificate = ssl.PEM_cert_to_DER_cert((bmc.folder / "bmc.crt").read_text())
    redfish = lab.slots_in_file()[server]["power"]["redfish"]
    assert redfish["certificateSha256"] == hashlib.sha256(certificate).hexdigest()


SSH = "ssh.hostKey=ssh-ed25519_AAAAC3NzaC1lZDI1NTE5 ssh.host=NODE.invalid"
WOL = "wakeOnLan.mac=52:54:00:12:34:NUMBER"
HOME_ASSISTANT = "plug.kind=homeassistant plug.address=ha.invalid:8123"
HTTP = "http.address=NODE.invalid http.powerOn.path=/on"
SNMP = f"{SSH} snmp.address=pdu.invalid snmp.cutRunning=true"
VARIANTS = [
    ("wakeOnLan+ssh", f"{WOL} {SSH}", ""),
    ("ssh+ssh", f"{SSH} startup.command=on shutdown.command=off shutdown.otherHost=true", ""),
    ("ipmi", "ipmi.address=NODE.invalid", "ipmi.username ipmi.password"),
    (
        "redfish",
        "redfish.address=NODE.invalid redfish.legacyTls=true redfish.insecureSkipVerify=true",
        "redfish.username redfish.password",
    ),
    ("amt", "amt.address=http://NODE.invalid", "amt.username amt.password"),
    ("plug+ssh", f"{SSH} plug.kind=shelly plug.address=NODE.invalid plug.idleBelowWatts=8", ""),
    ("plug", "plug.kind=tasmota plug.address=NODE.invalid plug.entity=2 plug.cutRunning=true", "plug.password"),
    ("plug", f"{HOME_ASSISTANT} plug.entity=switch.a plug.cutRunning=true", "plug.token"),
    (
        "plug",
        f"{HOME_ASSISTANT} plug.entity=button.a plug.stateEntity=sensor.a plug.offEffect=shutdown",
        "plug.token",
    ),
    (
        "plug",
        (
            f"{HOME_ASSISTANT} plug.toggle=false startup.entity=script.on shutdown.entity=script.off "
            "shutdown.offEffect=shutdown"
        ),
        "plug.token",
    ),
    ("mqtt+ssh", f"{SSH} mqtt.broker=mqtt://a mqtt.commandTopic=a mqtt.stateTopic=b mqtt.idleBelowWatts=8", ""),
    ("snmp+ssh", f"{SNMP} snmp.outlet=1", "snmp.username snmp.authPassword snmp.privPassword"),
    ("snmp+ssh", f"{SNMP} snmp.outlet=2 snmp.version=v1", "snmp.community"),
    ("snmp+ssh", f"{SNMP} snmp.outlet=3 snmp.profile=poe snmp.privProtocol=none", "snmp.username snmp.authPassword"),
    (
        "snmp+ssh",
        f"{SNMP} snmp.profile=custom snmp.commandOid=1.3.6.1.4.1.9.1 snmp.onValue=1 snmp.offValue=0",
        "snmp.community",
    ),
    ("proxmox", "proxmox.address=http://pve.invalid proxmox.vmid=100", "proxmox.tokenId proxmox.token"),
    ("wakeOnLan+talos", f"{WOL} talos.node=NODE.invalid", "talos.talosconfig"),
    ("http+ssh", f"{SSH} {HTTP}?key=$(secret.apiKey)", "http.apiKey"),
    ("http", f"{HTTP} http.powerOff={{path:_/off}} http.offEffect=shutdown http.auth=bearer", "http.token"),
]
"""The method, the settings and the Secret's keys of each way to use a driver. In a setting, `_` stands for a space."""


def variant_flags(lab, number, method, settings, keys):
    node = lab.machine(number)
    (lab.folder / "value").write_text("s3cret")
    values = settings.replace("NODE", node).replace("NUMBER", f"{number:02}").split()
    flags = [f"--power={node}:{method}", *(f"--set={node}:{text.replace('_', ' ')}" for text in values)]
    file = lab.talosconfig("os:operator") if "talos" in method else "value"
    return flags + [f"--secret-file={node}:{key}={file}" for key in keys.split()]


def test_variants_cover_every_driver():
    assert {driver for method, _, _ in VARIANTS for driver in method.split("+")} == set(DRIVERS)


@pytest.mark.exhaustive
def test_every_variant_gives_a_slot_and_secrets_that_the_cluster_and_doctor_accept(lab):
    flags = [flag for number, variant in enumerate(VARIANTS) for flag in variant_flags(lab, number, *variant)]

    printed = lab.init(*flags, "--print-secrets").stdout

    assert lab.names(Secret) | lab.names(Node) | lab.names(Group) == set()
    secrets = {body["metadata"]["name"]: set(body["data"]) for body in yaml.safe_load_all(printed)}
    assert set(re.findall(r"secretName: (\S+)", lab.file.read_text())) == set(secrets)
    slots = lab.slots_in_file()
    for number, (method, _, keys) in enumerate(VARIANTS):
        spec = slots[f"{lab.pool}-{number}"]
        drivers = {driver: settings for _, driver, settings in SlotPower.model_validate(spec["power"]).drivers()}
        assert set(drivers) == set(method.split("+"))
        assert ("activityCheck" in spec) == (method.endswith("+ssh") and method != "ssh+ssh")
        drivers.pop("ssh", None)
        stored = {f"{name}.{key}" for name, one in drivers.items() for key in secrets.get(one.get("secretName"), ())}
        assert stored == set(keys.split())
        if "snmp" in drivers:
            assert [set(step) for step in spec["power"]["shutdown"]["sequence"]] == [
                {"ssh", "thenWaitSeconds"},
                {"snmp"},
            ]

    lab.remove_machines_without_slot()
    applied = lab.cluster.kubectl("apply", "-f", str(lab.file))
    assert "cutRunning removes power" in applied.stderr
    findings = [entry for entry in lab.doctor() if entry["subject"].startswith(lab.pool) or not entry["subject"]]
    assert [entry["status"] for entry in findings if entry["check"] == "SharedDevices"] == ["PASS"]
    assert {entry["status"] for entry in findings if entry["check"] == "PowerMeters"} == {"WARN"}
    assert [entry for entry in findings if entry["status"] == "FAIL" and entry["subject"]] == []


@pytest.mark.exhaustive
def test_recipes_for_http_can_be_given_as_flags(lab):
    recipes, flags = {}, []
    (lab.folder / "value").write_text("s3cret")
    for body in yaml_documents("http-recipes.md"):
        if body.get("kind") != "Node":
            continue
        drivers = {name: one for _, name, one in SlotPower.model_validate(body["spec"]["power"]).drivers()}
        node = lab.machine(len(recipes))
        recipes[node] = drivers
        flags += [f"--power={node}:{'+'.join(drivers)}"]
        flags += [f"--secret-file={node}:http.{key}=value" for key in ("username", "password")]
        for driver, settings in drivers.items():
            texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in settings.items()}
            flags += [f"--set={node}:{driver}.{name}={text}" for name, text in texts.items()]

    lab.init(*flags, "--print-secrets")

    assert recipes
    for node, spec in lab.slots_in_file().items():
        written = [one for _, name, one in SlotPower.model_validate(spec["power"]).drivers() if name == "http"]
        assert written[0] == written[-1] == recipes[node]["http"]


@pytest.mark.exhaustive
def test_terminal_dialogue_asks_for_the_requests_of_http(lab):
    node = lab.machine("m")

    lab.init_in_terminal(
        ("Which nodes", node),
        ("Autoscaling", "4"),
        ("Number", "http"),
        ("http.address", "button.invalid"),
        ("http.powerOn", "{method: POST, path: /press}"),
        ("http.powerOff", "{method: POST, path: /press}"),
        ("http.offEffect", "shutdown"),
        ("http.status", "{path: /led, onValues: ['ON'], offValues: ['OFF']}"),
        ("http.toggle", "true"),
        ("http.auth", ""),
        ("Watts", ""),
        ("Keep .* on while", ""),
        ("Apply", "n"),
    )

    power = lab.slots_in_file()[node]["power"]
    assert power["startup"] == power["shutdown"]
    assert (power["shutdown"]["http"]["toggle"], power["shutdown"]["http"]["status"]["onValues"]) == (True, ["ON"])


@pytest.mark.slow
def test_wrong_answer_is_rejected_at_once_and_earlier_answers_are_kept(lab):
    node = lab.machine("m")
    wrong_files = ["typo", "~typo/config", "/dev/null", lab.talosconfig("os:reader"), lab.talosconfig("os:admin")]

    screen = lab.init_in_terminal(
        *(("wakeOnLan.mac", mac) for mac in ("52:54:00:12:34:zz", "52:54:00:12:34:567", " ", "52:54:00:12:35:01")),
        *(("File with", file) for file in wrong_files),
        ("Store it anyway", ""),
        ("File with", lab.talosconfig("os:operator")),
        *(("Watts", watts) for watts in ("many", "0", "45 W")),
        flags=[
            node,
            "--power=wol+talos",
            "--set=talos.node=t.invalid",
            "--autoscaling=none",
            "--no-apply",
            "--timeout=0",
        ],
    )

    assert lab.slots_in_file()[node]["watts"] == {"idle": 45}
    assert screen.count("has the role os:admin") == 1
    assert lab.slots_in_file()[node]["power"]["startup"]["wakeOnLan"]["mac"] == "52:54:00:12:35:01"
    secret = lab.cluster.client.get(Secret, f"{node}-talos", POOLS_NAMESPACE)
    assert secret.decode_entry("talosconfig") == (lab.folder / "os:operator").read_bytes()


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", [None, "systemctl suspend"])
def test_suspend_gets_the_field_the_sudo_rule_and_the_unit(lab, command):
    flags = [*variant_flags(lab, 90, *VARIANTS[0]), "--autoscaling=none", "--no-apply", "--watts=20"]
    if command:
        flags.append(f"--set=ssh.command={command}")
    first = lab.init(*flags).stdout if command else lab.init_in_terminal(("Suspend", "y"), *PASTE, flags=flags)

    power = lab.slots_in_file()[f"{lab.pool}-90"]["power"]
    assert (power.get("sleep"), power["shutdown"]["ssh"]["command"]) == ("restart", "sudo -n systemctl suspend")
    for output in (first, lab.init(*flags).stdout):
        assert re.search(r"(?s)\nallow_sudo [^\n]*\n  suspend .*enable kubelet-after-sleep", output)


@pytest.mark.exhaustive
def test_first_screen_of_the_web_ui_has_no_unknown_value_after_init(lab):
    nodes = given, estimated = lab.machine("given"), lab.machine("estimated")
    flags = [*nodes, "--power=wol+ssh", "--set=ssh.hostKey=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5", "--apply"]
    for number, node in enumerate(nodes):
        flags += [f"--set={node}:wakeOnLan.mac=52:54:00:12:36:0{number}", f"--set={node}:ssh.host={node}.invalid"]
    assert '"typo" is not a selected node' in lab.init(*flags, "--watts=typo:70", code=2).stderr

    (estimate,) = re.findall(r"rough estimate of (\d+) W", lab.init(*flags, f"--watts={given}:70").stdout)

    watts = {name: spec["watts"]["idle"] for name, spec in lab.slots_in_file().items()}
    assert watts == {given: 70, estimated: int(estimate)}
    token = lab.cluster.client.request_token(OPERATOR_NAMESPACE, MANAGER, 600)
    with serve_with_sign_in(lab.cluster) as port:
        page = WebClient(port, token).get("/dashboard").text
    parts = re.findall(rf'(?s)id="(?:totals|energy|row/[^"]*{lab.pool}).*?</(?:dl|tr)>', page)
    assert len(parts) == 4
    assert "unknown" not in "".join(parts)


@pytest.mark.exhaustive
def test_later_run_adds_the_activity_check_to_the_file_and_then_to_the_cluster(lab):
    def spec():
        return lab.cluster.client.get(Node, node, POOLS_NAMESPACE).spec

    node = f"{lab.pool}-91"
    assert "\ninstall_check <<" not in lab.init(*variant_flags(lab, 91, *VARIANTS[0]), NO_CHECK, "--apply").stdout
    original, before = lab.file.read_text().replace("  power:", "  # My comment\n  power:"), spec()
    lab.file.write_text(original)

    elsewhere = lab.init(node, "--file=other.yaml", "--no-apply", "--print-secrets")
    assert yaml.safe_load(elsewhere.stdout)["metadata"]["name"] == f"{lab.pool}-activity-check"
    assert "spec:\n  activityCheck:" in elsewhere.stderr
    assert "Not applied" in lab.init(node, "--set=activityCheck.user=asks").stdout
    assert spec() == before

    assert " asks\nallow_check" in lab.init(node, "--apply").stdout
    assert spec().activity_check.ssh["user"] == "asks"
    assert spec().model_copy(update={"activity_check": None}) == before
    assert re.subn(r"  activityCheck:\n(    .*\n)+", "", lab.file.read_text()) == (original, 1)
    assert "does not overwrite" in lab.init(node, "--set=activityCheck.user=other", code=2).stderr
    lab.file.write_text(original)
    lab.cluster.kubectl("apply", "-f", str(lab.file))
    assert spec() == before


@pytest.mark.exhaustive
def test_activity_check_needs_its_own_key_and_a_confirmation_to_share_the_user(lab):
    flags, key = variant_flags(lab, 92, *VARIANTS[0]), asyncssh.generate_private_key("ssh-ed25519")
    key.write_private_key(lab.folder / "key")
    copy = {
        "metadata": {"name": "copy"},
        "data": Secret.encode({"ssh-privatekey": key.export_private_key("pkcs8-pem")}),
    }
    lab.cluster.client.create_json(Secret, copy, POOLS_NAMESPACE)
    flags += ["--secret-file=ssh.ssh-privatekey=key", "--autoscaling=none", "--watts=9", "--no-apply"]

    for setting, message in (
        ("secretName=copy", "the check needs its own"),
        ("user=autoscaler", "allowSharedUser=true"),
        ("port=70000", "spec.activityCheck.ssh.port"),
    ):
        assert message in lab.init(*flags, f"--set=activityCheck.{setting}", code=2).stderr
    assert not lab.file.exists()

    flags.append("--set=activityCheck.user=autoscaler")
    lab.init_in_terminal(("Suspend", "n"), ("Share the user", "y"), *PASTE, flags=flags)
    assert lab.slots_in_file()[f"{lab.pool}-92"]["activityCheck"]["ssh"]["allowSharedUser"]


@pytest.mark.partners
@pytest.mark.exhaustive
def test_machine_with_another_driver_gets_the_activity_check_on_request(lab):
    node = lab.machine("m")
    with lab.device(OpenSshMachine) as sshd:
        address = ["--set=activityCheck.host=127.0.0.1", f"--set=activityCheck.port={sshd.port}"]
        output = lab.init(node, *plug_flags(lab.pool), "--activity-check", *address, "--apply").stdout

    assert re.findall(r"(?m)^select_key '.*' (\S+)", output) == ["homelab-check"]
    check = lab.cluster.client.get(Node, node, POOLS_NAMESPACE).spec.activity_check
    assert check.ssh["hostKey"] in sshd.settings()["hostKey"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("replicas", "flags", "pods", "message"),
    [
        (1, [], "Pinned", "Cluster Autoscaler is running. It powers off"),
        (1, ["--autoscaling=none"], None, "clusterAutoscaler.enabled=false"),
        (0, ["--autoscaling=cluster-autoscaler"], None, "clusterAutoscaler.enabled=true"),
    ],
)
def test_autoscaling_follows_the_flag_or_else_the_installation(request, lab, replicas, flags, pods, message):
    deployment = ("deployment", AUTOSCALER, f"--namespace={OPERATOR_NAMESPACE}")
    lab.cluster.kubectl("create", *deployment, "--image=unused", f"--replicas={replicas}")
    request.addfinalizer(lambda: lab.cluster.kubectl("delete", *deployment))

    assert message in lab.init(lab.machine("m"), *plug_flags(lab.pool), *flags).stdout
    assert lab.group_in_file().get("wakeOnDemand", {}).get("pods") == pods


@pytest.mark.exhaustive
def test_pods_that_move_or_keep_a_node_on_are_shown_before_a_slot_exists(lab):
    def add_pod(name, api_version, kind, annotations=None):
        owner = {"apiVersion": api_version, "kind": kind, "name": name, "uid": name, "controller": True}
        metadata = {"name": f"{node}-{name}", "annotations": annotations, "ownerReferences": [owner]}
        spec = {
            "nodeName": node,
            "containers": [{"name": "c", "image": "app", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
            "volumes": [{"name": "data", "emptyDir": {}}],
        }
        lab.cluster.client.create_json(Pod, {"metadata": metadata, "spec": spec}, "default")

    node, _ = lab.machine("m"), lab.machine("stays")
    # The garbage collector cannot look these owners up.
    add_pod("web", "example.org/v1", "ReplicaSet", {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"})
    add_pod("db", "example.org/v1", "StatefulSet")
    add_pod("longhorn", "longhorn.io/v1beta2", "InstanceManager")

    output = lab.init(node, *plug_flags(lab.pool), "--autoscaling=wake-on-demand").stdout

    assert f'Pod default/{node}-db has data in the emptyDir volume "data". Fix: if that data may be lost' in output
    assert f'pod default/{node}-web moves to another node, and loses the data in its emptyDir volume "data"' in output
    assert f"patch nodes.longhorn.io {node} " in output
    assert lab.names(Node) == lab.names(Group) == set()


@pytest.mark.exhaustive
def test_init_names_the_daemon_set_that_the_taint_of_a_pool_excludes(lab):
    spec = {"adoptRunningMachines": True, "nodeTaints": [{"key": "games", "effect": "NoSchedule"}]}
    metadata, labels = {"name": lab.pool}, {names.LABEL_GROUP: lab.pool}
    group = {"apiVersion": Group.resource.api_version, "kind": "Group", "metadata": metadata, "spec": spec}
    lab.file.write_text(yaml.safe_dump(group))
    pod = {"containers": [{"name": "c", "image": "plugin"}], "nodeSelector": labels}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    lab.cluster.client.create_json(DaemonSetManifest, {"metadata": metadata, "spec": spec}, "default")

    output = lab.init(lab.machine("m"), *plug_flags(lab.pool)).stdout

    assert f"The taint games:NoSchedule excludes these DaemonSets: default/{lab.pool}." in output


@pytest.mark.exhaustive
def test_existing_pool_does_not_get_wake_on_demand(lab):
    group = {"metadata": {"name": lab.pool}, "spec": {"adoptRunningMachines": True}}
    lab.cluster.client.create_json(Group, group, POOLS_NAMESPACE)
    arguments = [lab.machine("m"), *plug_flags(lab.pool)]

    assert "Edit spec.wakeOnDemand" in lab.init(*arguments, "--autoscaling=wake-on-demand", code=2).stderr
    assert "stay on until you run `auto` for each" in lab.init(*arguments).stdout
    assert "wakeOnDemand" not in lab.file.read_text()


@pytest.mark.exhaustive
def test_second_machine_on_one_device_is_rejected(lab):
    first, second = lab.machine("1"), lab.machine("2")

    assert f"also used by slot {first}" in lab.init(first, second, *plug_flags(lab.pool), code=2).stderr
    assert not lab.file.exists()


@pytest.mark.partners
@pytest.mark.exhaustive
def test_later_runs_extend_and_apply_the_file_but_overwrite_nothing(lab):
    first, second = lab.machine("1"), lab.machine("2")
    with lab.device(IpmiBmc) as bmc:
        flags, password = [*ipmi_flags(bmc), "--secret-file=ipmi.password=-"], bmc.secrets["password"]
        lab.init(first, *flags, stdin=password)
        edited = f"# My comment\n{lab.file.read_text()}".rstrip()
        lab.file.write_text(edited)
        assert lab.names(Node) == set()

        assert "already exists with other values" in lab.init(first, *flags, stdin="another", code=2).stderr
        assert "other power settings" in lab.init(first, "--set=ipmi.address=10.0.0.9", code=2).stderr
        with lab.device(IpmiBmc, "2") as other:
            lab.init(first, second, *flags, f"--set={second}:ipmi.port={other.port}", "--apply", stdin=password)

    assert lab.file.read_text().startswith(edited)
    assert set(lab.slots_in_file()) == lab.names(Node) == {first, second}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--power=wakeOnLan", "cannot power a machine both on and off"),
        ("--power=ipmi --set=ipmi.address=a --set=ipmi.password=s3cret", "Use --secret-file ipmi.password=FILE"),
        ("--power=ipmi --secret-file=ipmi.password=s3cret", "cannot read the file"),
        (" ".join(plug_flags("a")[:-1]), "--set plug.cutRunning=true"),
        (" ".join([*plug_flags("a"), "--set=plug.a=1"]), "plug.a "),
        ("--power=wakeOnLan+ssh --timeout=3s", "wakeOnLan.mac=VALUE"),
        ("--power=wakeOnLan+ssh --set=wakeOnLan.mac=52:54", "is not a MAC address"),
        ("--power=ipmi --file=missing/pool.yaml", "cannot write missing/pool.yaml"),
    ],
)
def test_invalid_input_names_the_fix_and_leaves_nothing_behind(lab, flags, message):
    error = lab.init(lab.machine("m"), *flags.split(), "--apply", code=2).stderr

    assert message in error
    assert "s3cret" not in error
    assert not lab.file.exists()
    assert lab.names(Secret) | lab.names(Node) | lab.names(Group) == set()
    lab.cluster.pool().until(
        "no lookup is left", lambda: "mac-lookup-" not in lab.cluster.kubectl("get", "slots,groups", "-A").stdout
    )


@pytest.mark.exhaustive
def test_pool_that_would_power_new_machines_off_is_rejected(lab):
    group = {"metadata": {"name": lab.pool}, "spec": {"adoptRunningMachines": False}}
    lab.cluster.client.create_json(Group, group, POOLS_NAMESPACE)

    assert "adoptRunningMachines" in lab.init(lab.machine("m"), *plug_flags("a"), "--apply", code=2).stderr
    assert lab.names(Node) == set()


@pytest.mark.exhaustive
def test_incomplete_installation_is_reported_with_the_fix(tmp_path):
    with InstalledCluster(tmp_path) as cluster:
        lab = Lab(cluster, tmp_path)
        flags = [lab.machine("m"), "--power=wakeOnLan+ssh"]
        assert "the operator is not running" in lab.init(*flags, code=1).stderr
        with cluster.manager():
            assert "--set wakeOnLan.enabled=true" in lab.init(*flags, code=1).stderr
        assert "the operator is not running" in lab.init(*flags, code=1).stderr
        with ExitStack() as stack:  # The next leader starts only while init waits for it.
            start_operator_once = cache(lambda _: stack.enter_context(cluster.manager()))
            clock = Mock(wraps=SystemClock(), sleep=start_operator_once)
            assert Installation(Cluster(cluster.client, clock, None), 1).operator_namespace == OPERATOR_NAMESPACE
        cluster.kubectl("delete", "crd", "nodes.infra.homecluster.dev")
        assert "the operator is not installed" in lab.init(*flags, code=1).stderr


@pytest.mark.exhaustive
@pytest.mark.partners
def test_standalone_machine_is_written_for_git_then_applied_and_kept_on(lab):
    nas = f"{lab.pool}-nas"
    with lab.device(FreshMachine) as sshd, socket.create_server(("127.0.81.1", 0)) as service:
        settings = ["wakeOnLan.mac=52:54:00:81:00:01", "ssh.host=localhost", f"ssh.port={sshd.port}", "ssh.user=root"]
        address = f"--address=127.0.81.1:{service.getsockname()[1]}"
        flags = [nas, address, "--power=wol+ssh", *(f"--set={text}" for text in settings)]

        first = lab.init(*flags).stdout
        written = lab.file.read_text()
        assert (lab.names(Node), lab.group_in_file()["wakeOnDemand"]["pods"]) == (set(), "All")
        assert lab.slots_in_file()[nas].keys() == {"probe", "power", "watts", "activityCheck", "minOffTime"}
        (block,) = re.findall(r"(?ms)^sudo sh .*?^EOF$", first)
        sshd.paste(block)
        later = lab.init(nas, "--apply").stdout + lab.init(*flags, "--apply").stdout

        assert re.search(f"(PASS|WARN)  {nas}: .*logged in", later)
        assert not re.search(r"(?i)\b(node|drain|kubelet)", (first + later).replace(block, ""))
        assert f"already has the slot {nas}" in lab.init("other", address, code=2).stderr
        assert (lab.file.read_text(), lab.claim_sources(), sshd.commands()) == (written, {nas: "PowerTest"}, [])


@pytest.mark.exhaustive
def test_dialogue_adds_a_machine_that_is_only_woken(lab):
    name, node = f"{lab.pool}-mac", lab.machine("node")
    with socket.create_server(("127.0.81.2", 0)) as service:
        screen = lab.init_in_terminal(
            ("Which nodes", f"127.0.81.2:{service.getsockname()[1]}"),
            ("Name of the machine", node),
            ("Name of the machine", name),
            ("Number", "wol+none"),
            ("Watts", ""),
            ("Which ports", "none"),
            *PASTE,
            ("Apply", ""),
            flags=["--set=wakeOnLan.mac=52:54:00:81:00:02"],
            common_ports={service.getsockname()[1]: "SSH"},
        )
    assert "first suspend it" in screen
    assert lab.slots_in_file()[name]["power"].keys() == {"startup"}
    assert "PowerTest" not in lab.claim_sources().values()
    assert re.search(f"(?s){name} +127.0.81.2 +already in pool.*{node} .* yes", lab.init(code=2).stdout)
    assert "needs a shutdown" in lab.init(node, "--power=wol+none", code=2).stderr


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("address", "message"),
    [("127.0.81.3:1", "does not respond"), ("192.0.2.251:22", "--set 'probes.allowed={192.0.2.251}'")],
)
def test_address_that_cannot_be_probed_adds_nothing(lab, address, message):
    assert message in lab.init(address, "--power=wol+ssh", "--apply", code=1).stderr
    assert not lab.file.exists()
    slots = lab.cluster.client.list(Node, POOLS_NAMESPACE).items
    assert all(slot.deleting for slot in slots if slot.name.startswith("probe-"))
