"""The activity check's script, on a machine that consists of namespaces. The guest of `make e2e-vm` has a real logind.

Stand-ins follow these sources: zpool_main.c of OpenZFS, target.c of tgt, QemuServer.pm, LXC.pm and RESTEnvironment.pm
of Proxmox, scst_sysfs.c of SCST, incubator.go of Tailscale, ataprint.cpp and nvmeprint.cpp of smartmontools,
ArrayOperation.page of Unraid, and md.c, btrfs/sysfs.c, nfsd/nfs4state.c, iscsi_target_configfs.c and
nvme/target/debugfs.c of Linux.
"""

import shlex

import pytest
from namespace_machine import CHECK, CONFIG

pytestmark = pytest.mark.partners

DROP_INS = "/etc/homelab-autoscaler/activity.d"
LOGIN = "in use: alice used a terminal in the last hour"
POD_CGROUP = "0::/kubepods.slice/kubepods-besteffort.slice/cri-containerd-1.scope"


def test_login_counts_for_an_hour_after_its_last_input(machine):
    assert machine.answer() == "idle"
    machine.log_in()
    machine.set_last_input(59)
    machine.expect(LOGIN)
    assert machine.answer("--ignore-logins") == "idle"
    machine.set_last_input(61)
    machine.run("echo broadcast >/dev/pts/0")
    assert machine.answer() == "idle"
    machine.type("")
    machine.expect(LOGIN)


@pytest.mark.parametrize(
    "shell",
    ["sudo -i", "sudo su -", "bash -l -o vi; exit", "tmux new \\; set status-interval 1", "SCREENDIR=~/s screen -q"],
)
def test_forgotten_shell_is_idle_until_it_runs_a_program(machine, shell):
    machine.log_in(shell)
    machine.set_last_input(61)
    machine.expect("idle")
    machine.type("sleep 1d")
    machine.expect(f"in use: {'root' if 'sudo' in shell else 'alice'} is running sleep", "--ignore-logins")


def test_forgotten_dash_is_idle_after_its_background_job_ends(machine):
    machine.start("ssh -tt alice@host dash")
    machine.type("sleep 1d &")
    machine.expect("in use: alice is running sleep", "--ignore-logins")
    machine.run("kill $(pgrep -x sleep)")
    machine.until("pgrep -r Z -x sleep")
    machine.set_last_input(61)
    assert machine.answer() == "idle"


def test_login_prompt_on_a_pseudo_terminal_is_idle(machine):
    """The consoles of an LXC guest are pseudo-terminals."""
    machine.run("tmux new -d agetty - xterm")
    machine.until("pgrep -x agetty")
    assert machine.answer() == "idle"


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("sleep 1d &", "alice is running sleep"),
        ("true | sleep 1d", "alice is running sleep"),
        ("sudo su -c 'sleep 1d'", "root is running sleep"),
        ("./backup --password=secret", "alice is running backup"),
        ("sh -c 'read answer'", "alice is running sh"),
        ("while :; do :; done", "alice is running bash"),
    ],
)
def test_program_in_a_terminal_counts_without_its_arguments(machine, line, reason):
    machine.write("/tmp/backup", "#!/bin/sh\nsleep 1d")
    machine.log_in()
    machine.type(line)
    machine.expect(f"in use: {reason}", "--ignore-logins")


@pytest.mark.parametrize("client", ["ssh -tt alice@host", "ssh alice@host sh"])
def test_loop_of_short_commands_is_never_idle(machine, client):
    machine.start(client)
    machine.type("while touch started; do :; done")
    machine.until("test -e started")
    assert all("alice is running" in machine.answer() for _ in range(5))


@pytest.mark.parametrize(
    ("client", "program"),
    [
        ("rsync --bwlimit=1 /bin/bash alice@host:", "rsync"),
        ("sftp alice@host", "sftp"),
        ("sftp -s /usr/lib/openssh/sftp-server alice@host", "sftp"),
        ("ssh alice@host 'cat >received; true'", "cat"),
    ],
)
def test_transfer_over_ssh_counts_until_it_ends(machine, client, program):
    pid = machine.start(client)
    machine.expect(f"in use: alice is running {program}", "--sleep --ignore-logins")
    machine.run(f"kill {pid}")
    machine.expect("idle")


def test_sftp_session_counts_only_with_recent_traffic_or_an_open_file(machine):
    def answer_five_minutes_later():
        machine.expect("in use: alice is running sftp")
        machine.let_pass(300)
        return machine.answer()

    client = machine.start("sftp -l 8 alice@host")
    for folder in ("first", "second"):
        machine.type(f"mkdir {folder}")
        machine.until(f"test -d {folder}")
        assert answer_five_minutes_later() == "idle"
    machine.type("put /bin/bash")
    machine.until(f"test -e bash; kill -STOP {client}")
    assert answer_five_minutes_later() == "in use: alice is running sftp"


@pytest.mark.parametrize(
    "job",
    [
        "sleep 1d",
        "cd /; nohup sleep 1d",
        "setsid sleep 1d",
        "sh -c 'sleep 1d; true'",
        "sudo -u alice setsid -f sleep 1d",
    ],
)
def test_background_job_counts_after_its_connection_has_closed(machine, job):
    machine.run(f'ssh -n alice@host "{job} >/dev/null 2>&1 &"')
    machine.expect("in use: alice is running sleep", "--ignore-logins")
    machine.run("kill $(pgrep -x sleep)")
    machine.expect("idle")


def test_background_job_counts_after_logout(machine):
    machine.log_in()
    machine.type("sleep 1d & disown; exit")
    machine.until("! pgrep -x ssh")
    machine.expect("in use: alice is running sleep")


def test_daemons_that_a_login_leaves_behind_are_idle(machine):
    daemons = "ssh-agent; ssh -fN host; tmux new -d; cd /; setsid -f sleep 1d"
    machine.run(f"ssh -n root@host 'exec >/dev/null 2>&1; {daemons}'")
    machine.expect("idle", "--ignore-logins")


@pytest.mark.parametrize(
    ("session", "unit", "counts"),
    [
        ({"Type": "tty", "State": "closing"}, "session-2.scope", True),
        ({"Type": "tty", "Class": "greeter"}, "session-2.scope", False),
        ({"State": "closing"}, "session-2.scope", False),
        ({"Type": "tty"}, "user@1000.service/tmux-spawn-1.scope", True),
        ({"Type": "tty"}, "user@1000.service/app.slice/job.service", False),
    ],
)
def test_job_with_a_cleared_environment_counts_if_a_text_login_started_it(machine, session, unit, counts):
    start_logind(machine, Scope="session-2.scope", **session)
    machine.replace_proc(machine.start_named("job"), "cgroup", f"0::/user.slice/user-1000.slice/{unit}")
    assert machine.answer() == ("in use: root is running job" if counts else "idle")


@pytest.mark.parametrize("cgroup", ["qemu.slice/100.scope", "user.slice/user-1000.slice/user@1000.service/a.service"])
def test_service_that_inherits_the_environment_of_a_login_is_idle(machine, cgroup):
    pid = machine.start("SSH_CONNECTION=peer sleep 1d")
    machine.expect("in use: root is running sleep")
    machine.replace_proc(pid, "cgroup", f"0::/{cgroup}")
    assert machine.answer() == "idle"


def test_ignored_program_does_not_hide_the_programs_that_it_starts(machine):
    machine.write("/tmp/server-with-a-long-name", "#!/bin/sh\nread line </run/keyboard; sleep 1d")
    machine.start("ssh -n alice@host ./server-with-a-long-name")
    machine.run("sleep 1d | sftp alice@host >/dev/null 2>&1 &")
    machine.expect("in use: alice is running server-with-a-l; alice is running sftp")
    machine.write(CONFIG, "ignore-program server-with-a-long-name\nignore-program sftp\nignore-program sleeper")
    assert machine.answer() == "idle"
    machine.type("")
    machine.expect("in use: alice is running sleep")


def test_command_counts_under_tailscale_ssh(machine):
    machine.write("/run/tailscaled", "#!/bin/sh\ncd /; SSH_CONNECTION=peer su -l alice -c 'sleep 1d'")
    machine.start("/run/tailscaled")
    machine.expect("in use: alice is running sleep")


@pytest.mark.parametrize("server", ["sshd-session", "dropbear"])
def test_command_counts_under_other_ssh_servers(machine, server):
    machine.write(f"/run/{server}", "#!/bin/sh\nsetsid sleep 1d")
    machine.start(f"/run/{server}")
    machine.expect("in use: root is running sleep")


def test_idle_connections_and_services_are_idle(machine):
    machine.start("ssh -N -M -S /run/master alice@host")
    machine.start("ssh -T alice@host")
    machine.start_named("unattended-upgr")
    machine.until("test -e /run/master; pgrep -x bash")
    machine.expect("idle")


def test_check_does_not_count_itself_or_other_checks(machine):
    machine.write(f"{DROP_INS}/slow", "#!/bin/sh\n[ -z $1 ] || sleep 1d\necho idle")
    machine.start(f"ssh root@host '{CHECK} --sleep; exit'")
    machine.start(f"ssh homelab-check@host sudo -n {CHECK} --sleep")
    machine.until("test $(pgrep -cx sleep) = 2")
    for login in ("root@host", "homelab-check@host sudo -n", "-tt alice@host sudo sh"):
        assert machine.answer(through=f"ssh -n {login}") == "idle"


def test_manual_check_does_not_count_its_own_terminal(machine):
    machine.log_in()
    machine.type(f"sudo {CHECK} | cat >answer")
    machine.until("test -s answer")
    assert machine.run("cat answer").stdout == "idle\n"


def test_names_cannot_inject_commands_lines_or_markup(machine):
    machine.run("sed -i 's/^alice/$(>hacked)<b>/' /etc/passwd")
    name = shlex.quote("/run/) Z\nidle;`>h`\x1b\\")
    machine.run(f"ln -s /bin/sleep {name}; tmux new -d setpriv --reuid=1000 {name} 1d")
    machine.expect("in use: ?(?hacked)?b? is running ) Zidle???h???")
    machine.run("test ! -e h; test ! -e hacked")


def test_terminals_and_servers_in_pods_and_containers_are_idle(machine):
    terminal = int(machine.run("tmux new -dP -F '#{pane_pid}' sleep 1d").stdout)
    machine.expect("in use: root is running sleep")
    machine.write("/usr/local/bin/tgtadm", "echo 'I_T nexus: 1'")
    for pid in (terminal, machine.start_named("tgtd"), machine.start_named("dnf")):
        machine.replace_proc(pid, "cgroup", POD_CGROUP)
    machine.start("unshare --pid --fork tmux -L container -D")
    machine.until("tmux -N -L container new -d sleep 1d")
    assert machine.answer() == "idle"


def test_console_counts_only_after_a_login(machine):
    def start_on_console(name, parent=1):
        pid = machine.start_named(name)
        machine.replace_proc(pid, "stat", f"{pid} ({name}) S {parent} {pid} {pid} 1025 {pid}")
        return pid

    *_, login = map(start_on_console, ("agetty", "Xorg", "tuigreet", "login"))
    assert machine.answer() == "idle"
    start_on_console("sway", login)
    assert machine.answer() == "in use: root is running sway"
    start_logind(machine, LockedHint="yes")
    assert machine.answer("--sleep") == "idle"


def start_logind(machine, inhibitor="", **changes):
    session = {"User": 1000, "VTNr": 1, "Type": "wayland", "Class": "user", "State": "active"} | changes
    shown = "User=0\nType=tty\nClass=user\nIdleHint=yes\n\n" + "\n".join(f"{k}={v}" for k, v in session.items())
    machine.write("/usr/local/bin/loginctl", f"#!/bin/sh\n[ $1 = list-sessions ] && seq 2 || echo '{shown}'")
    inhibitors = f'a(ssssuu) 2 "shutdown" "kubelet" "a \\"block\\" \\\\" "delay" 0 1 {inhibitor}'
    machine.write("/usr/local/bin/busctl", f"#!/bin/sh\nprintf '%s\\n' '{inhibitors}'")
    machine.start_named("systemd-logind")


@pytest.mark.parametrize(
    ("session", "counts_with"),
    [
        ({"Type": "x11"}, ("", "--sleep")),
        ({"LockedHint": "yes"}, ("",)),
        ({"IdleHint": "yes"}, ("",)),
        ({"Class": "greeter"}, ()),
        ({"State": "closing"}, ()),
    ],
)
def test_graphical_session_counts_depending_on_its_state(machine, session, counts_with):
    start_logind(machine, **session)
    for flag in ("", "--sleep", "--ignore-logins"):
        assert machine.answer(flag) == ("in use: alice has a graphical session" if flag in counts_with else "idle")


@pytest.mark.parametrize(
    ("what", "mode", "counts_with"),
    [
        ("shutdown", "block", ("",)),
        pytest.param("idle", "block", ("", "--sleep"), marks=pytest.mark.exhaustive),
        ("sleep", "block-weak", ("", "--sleep")),
        ("handle-power-key:handle-suspend-key:handle-lid-switch", "block", ()),
    ],
)
def test_sleep_and_idle_inhibitors_block_both_actions_and_shutdown_inhibitor_only_its_own(
    machine, what, mode, counts_with
):
    start_logind(machine, f'"{what}" "restic -p secret" "sleep, shutdown" "{mode}" 0 1')
    for flag in ("", "--sleep"):
        expected = f"in use: restic inhibits {what}" if flag in counts_with else "idle"
        assert machine.answer(f"{flag} --ignore-logins") == expected


def test_dpkg_counts_while_it_holds_its_lock(machine):
    control = "Package: slow\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test"
    machine.write("/tmp/slow/DEBIAN/control", control)
    machine.write("/tmp/slow/DEBIAN/postinst", "#!/bin/sh\nread line")
    machine.run("dpkg-deb --build slow; mkdir /var/lib/dpkg")
    machine.start("dpkg -i slow.deb")
    machine.expect("in use: a package manager is running", "--ignore-logins")
    machine.type("")
    machine.expect("idle")
    machine.run("dpkg -s slow | grep 'ok installed'")


@pytest.mark.parametrize(
    ("server", "reason"),
    [
        ("smbd", "nobody has a file open over SMB"),
        (
            "unshare --pid --fork smbd -F --no-process-group </dev/null >/run/smbd.txt 2>&1 &",
            "a file is open over SMB",
        ),
    ],
    ids=["host", "container"],
)
def test_smb_counts_only_while_a_file_is_open(machine, server, reason):
    machine.write("/etc/samba/smb.conf", "[global]\nmap to guest = bad user\n[share]\npath = /tmp/a b\nguest ok = yes")
    machine.write("/tmp/a b/my films/film", "")
    machine.run(f"mkdir -p /var/lib/samba/private /var/log/samba /run/samba; {server}")
    machine.until("ss -ltn | grep :445")
    machine.run("""smbclient -N //127.0.0.1/share -c 'notify "my films"' >/dev/null 2>&1 &""")
    machine.until("ls -l /proc/*/fd 2>&1 | grep films")
    assert machine.answer() == "idle"
    client = machine.start("smbclient -N //127.0.0.1/share")
    machine.type('open "my films/film"')
    machine.expect(f"in use: {reason}", "--ignore-logins")
    machine.run(f"kill {client}")
    machine.expect("idle")


def test_smb_copy_counts_between_two_files_until_it_is_over(machine):
    machine.write("/etc/samba/smb.conf", "[global]\nmap to guest = bad user\n[share]\npath = /tmp\nguest ok = yes")
    machine.run("echo 'read only = no' >>/etc/samba/smb.conf; truncate -s 2M /tmp/photo")
    machine.run("mkdir -p /var/lib/samba/private /var/log/samba /run/samba; smbd")
    machine.until("ss -ltn | grep :445")
    client = machine.start("smbclient -N //127.0.0.1/share")
    machine.type("put /tmp/photo first")
    machine.until("cmp /tmp/photo /tmp/first")
    machine.expect("in use: nobody read or wrote files over SMB")
    machine.let_pass(300)
    assert machine.answer() == "idle"
    machine.type("put /tmp/photo second")
    machine.expect("in use: nobody read or wrote files over SMB")
    machine.run(f"kill {client}")
    machine.expect("idle")


def test_rsync_daemon_counts_only_with_a_client(machine):
    machine.write("/run/rsyncd.conf", "[share]\npath = /tmp\nread only = no")
    machine.run("rsync --daemon --config=/run/rsyncd.conf </dev/null")
    machine.until("ss -ltn | grep :873")
    assert machine.answer() == "idle"
    client = machine.start("rsync --bwlimit=1 /bin/bash rsync://127.0.0.1/share")
    machine.expect("in use: nobody is running rsync")
    machine.run(f"kill -KILL {client}")
    machine.expect("idle")


ISCSI = "/sys/kernel/config/target/iscsi/iqn.nas/tpgt_1"
ZPOOL = "/usr/local/bin/zpool"


@pytest.mark.parametrize(
    ("path", "idle", "busy", "reason"),
    [
        (ZPOOL, "echo '  scan: scrub paused since'", "echo '  scan: scrub in progress since'", "a ZFS scrub"),
        (ZPOOL, "echo no pools available", "echo '  scan: resilver (mirror-0) in progress since'", "a ZFS resilver"),
        ("/sys/fs/btrfs/1/exclusive_operation", "balance paused", "device replace", "a Btrfs"),
        ("/sys/block/md0/md/sync_completed", "none", "128 / 4096", "an mdraid"),
        (f"{ISCSI}/acls/iqn.pc/info", "No active iSCSI Session", "TARG_SESS_STATE_LOGGED_IN", "an iSCSI"),
        (f"{ISCSI}/dynamic_sessions", "", "iqn.pc", "an iSCSI"),
        ("/usr/local/bin/tgtadm", "echo I_T nexus information:", "echo I_T nexus: 1", "an iSCSI"),
        ("/sys/kernel/debug/nvmet/nqn.nas/ctrl1/hostnqn", "", "nqn.pc", "an NVMe-oF"),
    ],
)
def test_storage_counts_only_while_it_is_busy(machine, path, idle, busy, reason):
    machine.run("mkdir -p /sys/module/zfs /sys/kernel/config/nvmet /sys/class/iscsi_session/session1")
    machine.start_named("tgtd")
    machine.write(path, idle)
    assert machine.answer() == "idle"
    machine.write(path, busy)
    assert machine.answer("--ignore-logins").startswith(f"in use: {reason}")


@pytest.mark.exhaustive
def test_parity_check_of_unraid_counts_unless_it_is_paused(machine):
    machine.run(f"sed -i s,/proc/mdstat,/run/mdstat, {CHECK}")
    machine.write("/run/mdstat", "mdResyncAction=check P\nmdResync=0\nmdResyncPos=1024")
    assert machine.answer() == "idle"
    machine.write("/run/mdstat", "mdResyncAction=check P\nmdResync=7814026532\nmdResyncPos=1024")
    assert machine.answer() == "in use: a parity check or rebuild is running"


SMARTCTL = """#!/bin/sh
case $* in *standby,0,0*) [ ! -e /run/before-7.3 ] || exit 1 ;; esac
case $* in '-n standby'*'-d sat /dev/sda' | '-n standby'*nvme0n1) ;; *) touch /run/woken ;; esac
cat /run/smart"""
ATA_SELF_TEST = """Self-test execution status:      ( 249)\tSelf-test routine in progress...
\t\t\t\t\t{}% of test remaining.
Extended self-test routine
recommended polling time: \t ( 900) minutes."""
NVME_SELF_TEST = "Self-test status: Extended self-test in progress ({}% completed)"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("disk", "vendor", "status", "hours"),
    [("sda", "ATA     ", ATA_SELF_TEST, 6), ("nvme0n1", "", NVME_SELF_TEST, 1)],
    ids=["ATA", "NVMe"],
)
def test_smart_self_test_counts_while_it_makes_progress(machine, disk, vendor, status, hours):
    in_use = f"in use: disk {disk} is running a SMART self-test"
    machine.write("/usr/local/bin/smartctl", SMARTCTL)
    machine.write(f"/sys/block/{disk}/device/vendor", vendor)
    machine.write("/sys/block/sdb/device/power/runtime_status", "suspended")
    machine.write("/run/smart", "Device is in STANDBY mode, exit(0)")
    assert machine.answer() == "idle"
    for percent in (50, 40):
        machine.write("/run/smart", status.format(percent))
        assert machine.answer() == in_use
        machine.let_pass(hours * 3600 - 60)
        assert machine.answer() == in_use
        machine.let_pass(120)
        assert machine.answer() == "idle"
        machine.run("touch /run/before-7.3")
    machine.run("test ! -e /run/woken")


def test_scst_counts_only_iscsi_sessions(machine):
    targets = "/sys/kernel/scst_tgt/targets"
    machine.run(
        f"mkdir -p {targets}/copy_manager/copy_manager_tgt/sessions/copy_manager_sess {targets}/iscsi/iqn.nas/sessions"
    )
    assert machine.answer() == "idle"
    machine.run(f"mkdir {targets}/iscsi/iqn.nas/sessions/iqn.pc")
    assert machine.answer() == "in use: an iSCSI client is connected"


def test_btrfs_scrub_counts(machine):
    machine.start_named("btrfs")
    assert machine.answer() == "in use: a Btrfs operation is running"


def test_connection_to_an_nvme_target_counts(machine):
    machine.write("/sys/kernel/config/nvmet/ports/1/addr_trsvcid", "22")
    assert machine.answer() == "idle"
    machine.start("ssh -N host")
    machine.expect("in use: an NVMe-oF client is connected")


def test_nfs_counts_open_files_and_recent_traffic(machine):
    machine.run(f"sed -i s,/proc/net/rpc/nfsd,/run/nfsd, {CHECK}")
    machine.write("/proc/fs/nfsd/threads", "8")
    machine.write("/run/nfsd", "io 0 0")
    assert machine.answer() == "idle"
    for counters in ("io 512 0", "io 512 64"):
        machine.write("/run/nfsd", counters)
        assert machine.answer() == machine.answer() == "in use: files were read or written over NFS"
        machine.let_pass(300)
        assert machine.answer() == "idle"
    assert machine.answer("--counters").startswith("measuring: ")  # Traffic before the baseline does not count.
    machine.write("/run/nfsd", "io 512 128")
    machine.let_pass(120)
    assert machine.answer("--counters") == "in use: files were read or written over NFS"
    assert machine.answer() != "idle"
    assert machine.answer("--no-counters") == "idle"
    machine.let_pass(120)
    machine.write("/proc/fs/nfsd/clients/3/states", "- 0x01: { type: open, access: --, deny: --, closed }")
    assert machine.answer() == "idle"
    machine.write("/proc/fs/nfsd/clients/3/states", "- 0x01: { type: open, access: r-, deny: -- }")
    assert machine.answer("--no-counters") == "in use: a file is open over NFS"
    machine.write("/proc/fs/nfsd/clients/3/info", "status: courtesy")  # The client has been powered off.
    assert machine.answer() == "idle"


def test_guests_of_any_hypervisor_count_and_their_helpers_do_not(machine):
    for helper in ("/usr/sbin/qemu-ga", "/usr/bin/qemu-aarch64-static", "qemu-img", "VBoxSVC", "VBoxService"):
        machine.start_as(helper, "-name /usr/bin/kvm")
    machine.replace_proc(machine.start_named("lxc-start"), "cgroup", "0::/lxc.monitor.stopped")
    assert machine.answer() == "idle"
    for program, arguments, guest in (
        ("/usr/bin/kvm", "-id 100 -name router,debug-threads=on", "100"),
        ("/usr/bin/qemu-system-x86_64", "-name 'guest=win 11,debug-threads=on'", "win 11"),
        ("qemu-system-aarch64", "-m 1G", "qemu-system-aarch64"),
        ("/usr/lib/libvirt/libvirt_lxc", "--name mail", "mail"),
        ("/usr/lib/virtualbox/VBoxHeadless", "--comment xp --startvm 1", "xp"),
    ):
        pid = machine.start_as(program, arguments)
        assert machine.answer() == f"guest: guest {guest} is running"
        machine.run(f"kill {pid}")
    for number, cgroup in enumerate(("lxc/101/ns/init.scope", "lxc.payload.incus/init.scope", "lxc.payload/old")):
        machine.replace_proc(machine.start_named(f"init{number}"), "cgroup", f"0::/{cgroup}")
    assert machine.answer() == "guest: guest 101 is running; guest incus is running; guest old is running"


def test_other_reasons_do_not_hide_a_guest(machine):
    for number in range(6):
        machine.write(f"{DROP_INS}/{number}", f"echo in use: backup {number}")
    machine.start_as("kvm", "-id 100")
    assert machine.answer().startswith("guest: guest 100 is running; backup 0; ")


def test_drop_in_can_report_a_guest(machine):
    machine.write(f"{DROP_INS}/backup", "echo in use: a backup")
    machine.write(f"{DROP_INS}/bhyve", "echo guest: router is running")
    assert machine.answer() == "guest: router is running; a backup"


def test_other_use_does_not_hide_that_the_search_for_guests_failed(machine):
    machine.write(f"{DROP_INS}/backup", "echo in use: a backup")
    machine.run(f"sed -i 's/^check_guests() {{$/& false/' {CHECK}")
    assert machine.answer().startswith("unknown: the check guests failed. ")


@pytest.mark.parametrize("drop_in", ["exit 1", "echo unknown: bhyve does not answer"])
def test_other_use_does_not_hide_a_failed_drop_in_which_may_report_guests(machine, drop_in):
    machine.write(f"{DROP_INS}/backup", "echo in use: a backup")
    machine.write(f"{DROP_INS}/bhyve", drop_in)
    assert machine.answer().startswith("unknown: ")


def test_proxmox_task_counts_unless_it_is_a_console(machine):
    task = "task UPID:pve:000A1B2C:0012D687:6790A1B2:{}:100:root@pam:"
    machine.start_as(task.format("vncshell"))
    assert machine.answer() == "idle"
    machine.start_as(task.format("vzdump"))
    assert machine.answer() == "in use: the Proxmox task vzdump is running"


def test_pid_file_of_a_user_does_not_make_root_open_a_file(machine):
    machine.run("mkdir /tmp/x; mkfifo /tmp/x/comm")  # Opening it would block the check.
    machine.write("/run/user/1000/libvirt/qemu/run/a.pid", "../tmp/x")
    assert machine.answer() == "idle"


@pytest.mark.parametrize(
    ("change", "unsafe"),
    [
        ("chown alice check", f"{DROP_INS}/check"),
        ("chmod g+w check", f"{DROP_INS}/check"),
        ("chown alice ..", "/etc/homelab-autoscaler"),
        ("mv check /root; install -do alice /run/a; ln -s /root/check /run/a; ln -s /run/a/check .", "/run/a"),
        ("d=$PWD; cd /run; mv $d d; install -do alice a; ln -s ../d a; ln -s a/d b; ln -s /run/b/ $d", "/run/a"),
    ],
)
def test_drop_in_that_a_user_can_change_does_not_run(machine, change, unsafe):
    machine.write(f"{DROP_INS}/check", "touch /run/ran; echo idle")
    machine.run(f"cd {DROP_INS}; {change}")
    assert machine.answer().startswith(f"unknown: other users can change {unsafe}, so a drop-in was not run. Run chown")
    machine.run(f"test ! -e /run/ran; chown root {unsafe}; chmod go-w {unsafe}")
    assert machine.answer() == "idle"


def test_drop_in_may_be_a_link_but_a_broken_link_or_a_failed_inspection_is_unknown(machine):
    machine.run(f"mkdir -p {DROP_INS}; ln -s /bin/echo {DROP_INS}/echo")  # /bin is a relative link.
    assert machine.answer("--sleep").startswith(f"unknown: the check {DROP_INS}/echo failed")
    machine.run(f"rm {DROP_INS}/echo; sed -i 's/ find / false /' {CHECK}")
    machine.write(f"{DROP_INS}/check", "echo idle")
    assert machine.answer().startswith("unknown: other users can change")
    machine.run(f"rm -r {DROP_INS}; ln -s /mnt/unmounted {DROP_INS}")
    assert machine.answer().startswith(f"unknown: {DROP_INS} is a broken link")


def test_script_in_another_folder_uses_the_settings_beside_it_even_with_noexec(machine):
    machine.run(f"mkdir '/run/my nas'; mount -t tmpfs -o noexec,mode=700 none '/run/my nas'; cp {CHECK} '/run/my nas'")
    machine.write("/run/my nas/activity.d/film", "#!/usr/bin/env bash\necho in use: ${BASH_VERSION:+a film}")
    check = "sh '/run/my nas/homelab-activity-check'"
    assert machine.run(check).stdout == "in use: a film\n"
    machine.write("/run/my nas/activity.conf", "ignore-check film\r")  # As an editor on Windows saves it.
    assert machine.run(check).stdout == "idle\n"


def test_failing_tool_is_unknown_unless_it_is_unused_or_ignored(machine):
    for tool in ("zpool", "smbstatus", "loginctl", "busctl", "tgtadm"):
        machine.write(f"/usr/local/bin/{tool}", "exit 1")
    assert machine.answer() == "idle"
    machine.run("mkdir -p /sys/module/zfs /etc/homelab-autoscaler")
    for daemon in ("smbd", "systemd-logind", "tgtd"):
        machine.start_named(daemon)
    for name in ("zfs", "smb", "iscsi", "inhibitors", "desktops"):
        fix = f'If that repeats, repair its service or add "ignore-check {name}" to {CONFIG}.'
        assert machine.answer() == f"unknown: the check {name} failed. {fix}"
        machine.run(f"echo ignore-check {name} >>{CONFIG}")
    assert machine.answer() == "idle"


def test_hung_drop_in_is_killed_and_counts_as_a_failed_check(machine):
    machine.run(f"sed -i s/^TIME_LIMIT=.*/TIME_LIMIT=3/ {CHECK}")
    machine.write(f"{DROP_INS}/hang", "trap '' TERM; sleep 1d")
    assert machine.answer().startswith(f"unknown: the check {DROP_INS}/hang took more than 3 seconds.")
    machine.until("! pgrep -x sleep")
    machine.write(f"{DROP_INS}/stream", "echo in use: a film is playing")
    assert machine.answer().startswith("unknown: ")


def test_drop_in_without_a_valid_answer_is_unknown(machine):
    path = f"{DROP_INS}/nfs"  # The built-in check with this name succeeds.
    for script in ("true", "echo idle; exit 1", "yes idle", "echo 'in use: '"):
        machine.write(path, script)
        assert machine.answer().startswith(f"unknown: the check {path} failed. It must ")
    machine.run(f"mv {path} {path}~")
    machine.write(path, "echo idle")
    assert machine.answer() == "idle"
    machine.write(path, "echo unknown: set the token; exit 1")
    assert machine.answer() == "unknown: set the token."
    machine.write(CONFIG, "ignore-check nfs")
    assert machine.answer() == "idle"


def test_ignored_user_does_not_hide_other_users(machine):
    start_logind(machine)
    machine.log_in()
    machine.run("tmux new -d sleep 1d")
    machine.write(CONFIG, "# Kiosk\n\nignore-user alice # automatic login\nignore-user roo")
    machine.expect("in use: root is running sleep")


def test_invalid_call_is_unknown_with_a_fix(machine):
    assert (
        machine.answer("--slep")
        == "unknown: invalid argument --slep. Use --sleep, --ignore-logins, --counters, --no-counters or --measure."
    )
    assert machine.answer(through="setpriv --reuid=1000") == "unknown: the check needs root. Run it with sudo."
