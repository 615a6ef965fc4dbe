"""What released versions stored on machines, on the MQTT broker, and in Jobs, Secrets and ConfigMaps stays usable.

If one of these tests fails, a stored format has changed. Add a conversion to `homelab_autoscaler/formats`.
"""

import asyncio
import json
import re
from contextlib import nullcontext
from datetime import UTC, datetime
from itertools import product
from pathlib import Path
from unittest.mock import Mock

import pytest
import released
import yaml
from aiohttp.test_utils import make_mocked_request
from harness.builders import Builders

from homelab_api.core import Secret
from homelab_autoscaler.formats.from_1.activity_check import convert_answer
from homelab_autoscaler.formats.from_1.mqtt_topics import with_old_entities
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.home_assistant.devices import Control, DeviceReader
from homelab_autoscaler.home_assistant.discovery import Topics, device_messages
from homelab_autoscaler.install.permissions import CERTIFICATE_SECRETS, WEB_UI_SERVICE
from homelab_autoscaler.power import activity, ssh_commands
from homelab_autoscaler.power.driver import DriverContext
from homelab_autoscaler.power.request import CheckRequest, DriverStep, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode, PowerResult
from homelab_autoscaler.power.ssh_commands import CommandOutput, SystemctlCall
from homelab_autoscaler.reclaim.agent.config import parse_config
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, config_map_name, render_config
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.snapshot import PoolSnapshot
from homelab_autoscaler.web.auth.sessions import load_session_storage
from homelab_autoscaler.web.sign_in_codes import redeem_code

each_version = pytest.mark.parametrize("version", released.VERSIONS)
FIVE = "; ".join(f"backup {number}" for number in range(5))


@each_version
def test_shutdown_commands_and_refusals_are_those_of_installed_keys(version):
    stored = released.stored(version)
    for command, allowed in stored["sshCommands"].items():
        call = SystemctlCall.parse(command, "autoscaler")
        assert [call.plain, call.guarded, *call.overrides] == allowed
    outputs = [CommandOutput(code, stderr=text) for code, text in stored["sshRefusals"]]
    assert all(output.is_refused_by_key or output.is_denied for output in outputs)


@each_version
def test_installed_key_allows_a_command_for_each_kind_of_check(version, monkeypatch):
    script = released.setup_script(version, "ssh-ed25519 A", "ssh-ed25519 B")
    if version == "0.4.0":
        options = re.findall(r'NOPASSWD: \S+/homelab-activity-check "*([-a-z ]*)', script)
    else:
        options = [text.strip("'") for text in re.findall(r"'[^']*'|\S+", script.rpartition("allow_check ")[2])]
    allowed = {f"sudo -n /usr/local/sbin/homelab-activity-check {text}".strip() for text in options}
    refusal = CommandOutput(126, stderr=ssh_commands.KEY_LACKS_COMMAND)

    def run(command, _stdin):
        return CommandOutput(0, b"idle\n") if command in allowed else refusal

    monkeypatch.setattr(activity, "open_ssh", lambda *_: nullcontext(run))
    step = DriverStep("ssh", {"host": "127.0.0.1", "secretName": "check", "hostKey": "ssh-ed25519 AAAA"})
    context = DriverContext([], Mock(monotonic=lambda: 0), "job")
    for sleeps, ignores_logins, counters in product((False, True), (False, True), (None, False, True)):
        check = CheckRequest(step, sleeps=sleeps, ignores_logins=ignores_logins, uses_counters=counters)
        assert activity.ask(check, context, 60).activity is Activity.IDLE, check


@pytest.mark.parametrize(
    ("line", "known", "converted"),
    [
        ("idle", "old host", None),
        ("unknown: guest 100 is running", "old host", None),
        ("in use: a scrub; guest 100 is running", "", "guest: guest 100 is running; a scrub"),
        (f"in use: guest {'x' * 94}", "", f"guest: guest {'x' * 94}"),
        ("in use: guest is running vim; guest has a graphical session", "old", None),
        ("in use: a scrub", "host", None),
        ("in use: a scrub", "old host", "guest: a scrub"),
        (f"in use: {FIVE}", "", None),
        (f"in use: {FIVE}", "old", f"guest: there are too many reasons to rule out a guest; {FIVE}"),
        (f"in use: {FIVE.replace('backup 4', 'root is running vim')}", "old", None),
    ],
)
def test_answer_is_a_guest_unless_the_script_rules_that_out(line, known, converted):
    assert convert_answer(line, is_old_script="old" in known, is_host="host" in known) == (converted or line)


@each_version
def test_request_and_result_of_a_running_job_are_read_whole(version):
    stored = released.stored(version)
    # Without this key, a check that cannot connect stops the shutdown, which is the safe result.
    request = stored["powerRequest"].replace('"allowsUnreachable": true, ', "")
    assert PowerRequest.from_json(stored["powerRequest"]).to_json() == request
    expected = json.loads(released.stored("0.5.0")["powerResult"]) | {"format": FORMAT}
    assert json.loads(PowerResult.parse(stored["powerResult"]).serialize()) == expected
    assert stored["exitCodes"].items() <= ExitCode.__members__.items()


@pytest.mark.parametrize(
    "text", [json.dumps({"powerState": "off", "activity": "Idle", "format": FORMAT + 1}), "[]", "[" * 4000]
)
def test_result_of_an_unknown_format_confirms_nothing(text):
    result = PowerResult.parse(text)
    assert (result.power_state, result.activity, result.probe_incomplete) == (None, None, True)


@each_version
def test_agent_and_operator_of_different_versions_share_the_configuration(version):
    config_map = released.stored(version)["agentConfigMap"]
    assert config_map == {"name": config_map_name("pc"), "data": {CONFIG_KEY: render_config(["steam", "argv:wine "])}}
    config = parse_config(config_map["data"][CONFIG_KEY])
    assert (config.commands, config.arguments) == ((b"steam",), (b"steam", b"wine "))


@each_version
def test_secrets_keep_their_names_and_browsers_stay_signed_in(version, monkeypatch):
    stored = released.stored(version)
    secret = Secret.from_json(stored["webSecret"])
    assert {*stored["certificateSecrets"], secret.name} <= {*CERTIFICATE_SECRETS, WEB_UI_SERVICE}
    client = Mock(get=lambda *_: secret)
    assert redeem_code(client, "", stored["signInCode"], datetime(2027, 1, 1, tzinfo=UTC)) == ("token", 1800000000)

    monkeypatch.setattr("time.time", lambda: 1799999999)
    cookie = "".join(f"{name}={value}" for name, value in stored["sessionCookie"].items())
    request = make_mocked_request("GET", "/", {"Cookie": cookie})
    session = asyncio.run(load_session_storage(client, "").load_session(request))
    assert dict(session) == {"token": "token", "expires": 1800000000}


def test_roles_that_web_login_has_bound_still_exist():
    roles = yaml.safe_load_all((Path(__file__).parents[3] / "config/rbac/user_roles.yaml").read_text())
    bound = {f"homelab-autoscaler-{name}" for name in ("viewer", "operator", "owner", "admin")}
    assert bound <= {role["metadata"]["name"] for role in roles}


@each_version
@pytest.mark.parametrize("controls", [list(Control), [Control.MODE, Control.WAKE_FOR]], ids=["all", "default"])
def test_each_entity_keeps_its_id_or_is_announced_and_removed(version, controls):
    slots, groups = (Builders.slot("nas", spec={"killIfCommands": ["steam"]}),), (Builders.group("pool"),)
    devices = DeviceReader(Settings(), controls).read(PoolSnapshot(groups=groups, slots=slots, at=Builders.at(0)))
    topics, old = Topics("home", "homeassistant", "uid"), released.retained_messages(version)
    for key, device in devices.items():
        messages = device_messages(topics, device, None)
        before, config = old.pop(topics.config(key)), json.loads(messages[topics.config(key)])
        del old[topics.state(key)]
        assert config["device"]["identifiers"] == before["device"]["identifiers"]
        for name, entity in before["components"].items():
            if "unique_id" in entity:
                announced = with_old_entities(config)["components"][name]
                assert (announced["platform"], announced.get("unique_id")) == (entity["platform"], entity["unique_id"])
    assert old == {}
