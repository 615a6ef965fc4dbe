"""Shell commands that prepare a Linux machine with systemd for shutdown over SSH and for Wake-on-LAN.

They can be run more than once.
"""

from __future__ import annotations

import hashlib
import re
import shlex
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.power.ssh_commands import (
    KEY_LACKS_COMMAND,
    KEY_ONLY_POWERS_OFF,
    KEY_REFUSAL_CODE,
    LIST_INHIBITORS,
)

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

WAKE_ON_LAN_COMMANDS: Final = """\
# Enable Wake-on-LAN now and after every boot.
cat >/etc/systemd/system/wake-on-lan@.service <<'UNIT'
[Unit]
Wants=network-online.target
After=network-online.target
[Service]
Type=oneshot
ExecStart=ethtool -s %i wol g
[Install]
WantedBy=multi-user.target
UNIT
command -v ethtool >/dev/null || { echo 'Install ethtool, then run this again.'; exit 1; }
enabled=
advice='Enable Wake-on-LAN and disable ErP or deep sleep in the firmware settings, then run this again.'
for card in $(ls /sys/class/net); do
  if ethtool -s "$card" wol g 2>/dev/null && ethtool "$card" | grep -q '^[[:space:]]*Wake-on: .*g'; then
    systemctl --quiet enable "wake-on-lan@$card"
    enabled=yes
  elif ethtool "$card" 2>/dev/null | grep -q 'Supports Wake-on: .*g'; then
    echo "Warning: $card rejected the setting, so it cannot wake the machine. $advice"
  fi
done
[ -n "$enabled" ] || { echo "No network card accepts Wake-on-LAN. $advice"; exit 1; }
"""
RESTART_KUBELET_COMMANDS: Final = """\
# Restart the kubelet after every resume, so that the node registers again.
for service in kubelet k3s-agent rke2-agent k0sworker snap.microk8s.daemon-kubelite ''; do
  [ -n "$service" ] || { echo 'No kubelet service is running. Set spec.power.sleep to keepNode.'; exit 1; }
  if systemctl --quiet is-active "$service.service"; then break; fi
done
targets='suspend.target hibernate.target hybrid-sleep.target suspend-then-hibernate.target'
cat >/etc/systemd/system/kubelet-after-sleep.service <<UNIT
[Unit]
After=$targets
[Service]
Type=oneshot
ExecStart=systemctl --no-block restart $service.service
[Install]
WantedBy=$targets
UNIT
systemctl --quiet enable kubelet-after-sleep.service
"""
SUDO: Final = "sudo -n "
_SYSTEMCTL: Final = re.compile(r"(?:sudo (?:-n )?)?(?:(?:/usr)?/bin/)?systemctl (?P<arguments>[a-z =-]+)")
_SLEEP_VERBS: Final = frozenset({"suspend", "hibernate", "hybrid-sleep", "suspend-then-hibernate", "sleep"})
_ALLOWED_COMMANDS: Final = ".ssh/homelab-autoscaler-commands"
"""Has the SHA-256 of each command that the key may run. sshd uses one line per key, but a host can serve many slots."""


def systemctl_arguments(settings: JsonObject) -> str:
    """Return the arguments if the SSH command is only a call of systemctl on the machine itself, or else ""."""
    match = _SYSTEMCTL.fullmatch(" ".join((settings.get("command") or "systemctl poweroff").split()))
    return match["arguments"] if match and not settings.get("otherHost") else ""


def suspends(settings: JsonObject) -> bool:
    """Return whether the SSH command suspends or hibernates the machine."""
    return not _SLEEP_VERBS.isdisjoint(systemctl_arguments(settings).split())


def ssh_commands(settings: JsonObject, public_key: str) -> str:
    """Return commands that create the user if necessary, and authorize the key for the slot's command only.

    Args:
        settings: The settings of the SSH driver. Only a call of systemctl gets a sudo rule.
        public_key: The key in the format of authorized_keys.
    """
    user, powers_off = settings.get("user", "root"), not settings.get("command")
    arguments = systemctl_arguments(settings)
    needs_sudo = arguments and user != "root"
    if powers_off:
        # The pattern matches the driver's default command. A login test or another slot's command must not power off.
        power_off = "sudo -n systemctl poweroff" if needs_sudo else "systemctl poweroff"
        dispatch = (
            f"case $SSH_ORIGINAL_COMMAND in *set?--?systemctl?poweroff*) {LIST_INHIBITORS}; exec {power_off};; esac"
        )
    else:
        requested = r"\"$SSH_ORIGINAL_COMMAND\""
        dispatch = (
            f"if printf %s {requested} | sha256sum | grep -qsxFf - {_ALLOWED_COMMANDS}; "
            f"then {LIST_INHIBITORS}; exec $SHELL -c {requested}; fi"
        )
    refusal = KEY_ONLY_POWERS_OFF if powers_off else KEY_LACKS_COMMAND
    options = f"""restrict,command="sh -c '{dispatch}; echo {refusal} >&2; exit {KEY_REFUSAL_CODE}'\""""
    key_type, key_data = public_key.split()[:2]
    # Matches the line from any version of init, unless the user has added an option.
    own_line = f"^restrict,command=.*{refusal} >&2; exit {KEY_REFUSAL_CODE}.. {key_type} {key_data}"
    commands = f"""\
# Let the operator log in and only {"power the machine off" if powers_off else "run the slot's command"}.
user={shlex.quote(user)}
key={shlex.quote(f"{options} {public_key}")}
id "$user" >/dev/null 2>&1 || useradd --system --create-home --shell /bin/sh --password '*' "$user"
cd "$(getent passwd "$user" | cut -d: -f6)"
install -d -m 700 -o "$user" .ssh
line=$(grep -sn -m 1 {shlex.quote(own_line)} .ssh/authorized_keys | cut -d: -f1)
[ -z "$line" ] || printf '%s\\n' "$key" | sed -i -e "$line r /dev/stdin" -e "$line d" "$(realpath .ssh/authorized_keys)"
grep -qsxF "$key" .ssh/authorized_keys || printf '\\n%s\\n' "$key" >>.ssh/authorized_keys
chmod 600 .ssh/authorized_keys && chown "$user" .ssh/authorized_keys
[ "$(grep -m 1 -F {shlex.quote(key_data)} .ssh/authorized_keys)" = "$key" ] ||
  echo "Warning: sshd uses an earlier line for this key in $PWD/.ssh/authorized_keys. Remove it, or use another key."
"""
    if not powers_off:
        checksum = shlex.quote(f"{hashlib.sha256(settings['command'].encode()).hexdigest()}  -")
        commands += f"""\
grep -qsxF {checksum} {_ALLOWED_COMMANDS} ||
  echo {checksum} >>{_ALLOWED_COMMANDS}
chmod 644 {_ALLOWED_COMMANDS}
"""
    if needs_sudo:
        commands += f"""\
echo "$user ALL=(root) NOPASSWD: $(command -v systemctl) {arguments}" >/etc/sudoers.d/homelab-autoscaler
chmod 440 /etc/sudoers.d/homelab-autoscaler
sudo -u "$user" sudo -n -l systemctl {arguments} >/dev/null || {{ echo 'sudo ignores /etc/sudoers.d.'; exit 1; }}
"""
    return commands


def as_root_block(commands: str) -> str:
    """Return one shell command that runs `commands` as root and stops at the first error."""
    return f"sudo sh -e <<'EOF'\n{commands}echo 'Setup complete.'\nEOF"
