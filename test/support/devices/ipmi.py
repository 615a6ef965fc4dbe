"""An IPMI BMC, using OpenIPMI's `ipmi_sim`. A shell script keeps the machine's state in files."""

from devices.base import NOT_A_RELAY, Device, Fault, FileBackedMachine
from devices.process import ServerProcess, udp_ready
from kube_sandbox.net import free_port

_SCRIPT = """#!/bin/sh
# ipmi_sim passes: ADDRESS get power | ADDRESS set power 0|1 | ADDRESS set shutdown 1
cd "$(dirname "$0")" || exit 1
shift
if [ "$1" = get ]; then
  report=$(head -n 1 reports 2>/dev/null) && sed -i 1d reports
  case $report in on) echo power:1 ;; off) echo power:0 ;; unknown) exit 1 ;; *) echo "power:$(cat on)" ;; esac
  exit 0
fi
[ -e rejects_commands ] && exit 1
case "$2 $3" in "power 1") new=1 word=on ;; *) new=0 word=off ;; esac
echo $word >> ledger
[ -e ignores_commands ] || echo $new > on
[ -e reports_after_command ] && mv reports_after_command reports
[ ! -e rejects_after_command ]
"""
_CONF = """name "rack"
set_working_mc 0x20
  startlan 1
    addr {address} {port}
    priv_limit admin
    allowed_auths_callback none md2 md5 straight
    allowed_auths_user none md2 md5 straight
    allowed_auths_operator none md2 md5 straight
    allowed_auths_admin none md2 md5 straight
    guid a123456789abcdefa123456789abcdef
  endlan
  chassis_control "{script} 0x20"
  user 1 true "" "test" user 10 none md2 md5 straight
  user 2 true "operator" "{password}" admin 10 none md2 md5 straight
"""
_EMULATOR_COMMANDS = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
sel_enable 0x20 1000 0x0a
mc_enable 0x20
"""


class IpmiBmc(Device):
    """A BMC whose chassis is initially off."""

    driver = "ipmi"
    transport = "udp"
    address = "127.0.0.1"
    script = _SCRIPT
    immune_to = NOT_A_RELAY | {
        Fault.TRANSITION: "the power state is one bit",
        Fault.BUSY: "ipmi_sim has one error code. The protocol tests cover the codes for a busy BMC",
    }

    def __init__(self, folder):
        super().__init__(folder)
        self.machine = FileBackedMachine(folder)
        self.secrets = {"username": "operator", "password": "s3cret-ipmi"}
        self.wrong_secrets = {"username": "operator", "password": "an0ther"}
        self.port = free_port()
        self._server = None

    def settings(self):
        return {"address": self.address, "port": self.port, "secretName": "device"}

    def __enter__(self):
        script, conf, board, state = (self.folder / name for name in ("power.sh", "lan.conf", "rack.emu", "state"))
        script.write_text(self.script)
        script.chmod(0o755)
        conf.write_text(
            _CONF.format(address=self.address, port=self.port, script=script, password=self.secrets["password"])
        )
        board.write_text(_EMULATOR_COMMANDS)
        state.mkdir()
        command = ["ipmi_sim", "-c", conf, "-f", board, "-s", state, "-n"]
        self._server = ServerProcess(command, self.folder / "ipmi_sim.log", udp_ready(self.port, self.address))
        return self

    def stop(self):
        if self._server is not None:
            self._server.stop()
            self._server = None
