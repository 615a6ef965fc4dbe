"""The timetable of the activity check, with Debian's real cron and with systemd's parser of calendar events.

Stand-ins follow these sources: etc_files/cron.d/middlewared.mako and api/v25_10_0 of TrueNAS's middleware,
update.parity.php and update_cron of Unraid's webgui, exec.php of its plugin User Scripts, database.c of dcron,
PVE/Jobs.pm of Proxmox, and salt/omv/deploy/cron of OpenMediaVault. Synology's files are from users' reports.
"""

import json
import re
import subprocess
import time
from datetime import UTC, datetime
from itertools import islice

import pytest
from cronsim import CronSim
from namespace_machine import CHECK, CONFIG

from homelab_autoscaler.power.timetable import Task

pytestmark = pytest.mark.partners
exhaustive = pytest.mark.exhaustive

CRONTAB = "/var/spool/cron/crontabs/root"
STANDALONE = "--no-counters"


def schedules(machine):
    timetable = machine.timetable()
    assert timetable.problems == ()
    assert all(CronSim(task.schedule, datetime.now(UTC)) for task in timetable.tasks)
    return sorted((task.name, task.schedule) for task in timetable.tasks)


def write_lines(machine, path, *lines):
    machine.write(path, "\n".join(lines))


def start_cron(machine, crontab):
    """Start cron. Its clock reaches the minute `{now}` of the crontab a few seconds later."""
    start = int(time.time()) + 4
    offset = -start % 60
    machine.run(f"echo 'Zone Test 5:00:{offset} - TST' | zic -d /run/zones -; ln -sf /run/zones/Test /etc/localtime")
    due = datetime.fromtimestamp(start + 5 * 3600 + offset, UTC)
    machine.write("/run/crontab", crontab.format(now=f"{due.minute} {due.hour} * * *"))
    machine.write("/etc/pam.d/cron", "account required pam_permit.so\nsession required pam_permit.so")
    machine.run("mkdir -p /var/spool/cron/crontabs; crontab /run/crontab; cron </dev/null >/dev/null 2>&1")


@pytest.mark.parametrize("shell", ["/bin/dash", pytest.param("/bin/bash", marks=exhaustive)])
def test_task_is_use_until_it_exits_unlike_other_jobs_of_cron(machine, shell):
    """bash replaces itself with the command, so the process no longer shows the crontab's line."""
    for name, seconds in (("backup", 600), ("daemon", 601), ("poll", 602), ("report", 603)):
        machine.write(f"/usr/local/bin/{name}", f"#!/bin/sh\nsleep {seconds}")
    machine.write(CONFIG, "ignore-task report")
    start_cron(
        machine,
        f"SHELL={shell}\n"
        "@reboot /usr/local/bin/daemon\n"
        "* * * * * /usr/local/bin/poll\n"
        "{now} /usr/local/bin/report\n"
        "{now} TOKEN=hunter2 /usr/local/bin/backup --day \\%d %input",
    )
    machine.until("[ $(pgrep -xc sleep) -ge 4 ] && pgrep -fx 'sleep 600'")
    assert machine.answer(STANDALONE) == "in use: the task backup is running"
    assert [task.name for task in machine.timetable().tasks] == ["backup", "poll"]
    assert machine.answer() == "idle"
    machine.run("kill $(pgrep -fx 'sleep 600')")
    machine.expect("idle", STANDALONE)


@exhaustive
def test_task_that_replaces_its_shell_is_found_by_its_start_time(machine):
    machine.write("/usr/local/bin/backup", "#!/bin/sh\nexec sleep 600")
    machine.write("/usr/local/bin/daemon", "#!/bin/sh\nexec sleep 601")
    start_cron(machine, "@reboot exec /usr/local/bin/daemon\n{now} exec /usr/local/bin/backup")
    machine.until("pgrep -fx 'sleep 600'")
    assert machine.answer(STANDALONE) == "in use: the task backup is running"
    machine.run("kill $(pgrep -fx 'sleep 600')")
    machine.expect("idle", STANDALONE)
    machine.run("pgrep -fx 'sleep 601'")


@exhaustive
def test_schedules_are_converted_to_numbers(machine):
    expected = {
        "@daily": "0 0 * * *",
        "@weekly": "0 0 * * 0",
        "@annually": "0 0 1 1 *",
        "@hourly": "0 * * * *",
        "  05\t03 * * Sun": "5 3 * * 0",
        "*/5 * * * *": "*/5 * * * *",
        "0 4 * jan-mar,DEC sat-sun": "0 4 * 1-3,12 0,6",
        "0 4 * * 5-7": "0 4 * * 0,5-6",
        "0 4 1,15 * mon": "0 4 1,15 * 1",
        "0 4 1-31 * mon": "0 4 * * *",
        "0 4 */10 * *": "0 4 1,11,21,31 * *",
        "0 4 */100,1-7 * mon": "0 4 * * 1#1",
        r'0 4 8-14 * * [ "$(date +\%u)" = 7 ] &&': "0 4 * * 0#2",
        r"0 4 * * 6 test `date +\%d` -le 7 &&": "0 4 * * 6#1",
        r'0 4 28-31 * * [ "$(date +\%d -d tomorrow)" = 01 ] &&': "0 4 L * *",
        r"0 4 1-7 * * [ $(date +\%w) -eq 0 ] ||": "0 4 1-7 * *",
        r"0 4 1-7 * * [ $(date +\%w) -eq 0 ] && true;": "0 4 1-7 * *",
    }
    lines = [f"{text} /opt/task{number:02}\r" for number, text in enumerate(expected)]
    write_lines(machine, CRONTAB, "# 0 1 * * * /opt/old", "", 'MAILTO = ""', "@reboot /opt/daemon", *lines)
    assert schedules(machine) == [(f"task{number:02}", text) for number, text in enumerate(expected.values())]


def test_names_and_problems_contain_no_argument_and_a_bad_line_hides_no_task(machine):
    commands = {
        "PASSWORD='x hunter2' /opt/a.sh hunter2": "a.sh",
        "PASSWORD=x\\ hunter2 nice -n 10 flock -n /run/hunter2 bash /opt/b.sh": "b.sh",
        'cd /hunter2 && sleep 5; sudo -u hunter2 "$X" --; ./c >/hunter2': "c",
        "echo hunter2 | /opt/login": "echo",
        "curl https://example.org/hunter2": "curl",
        "hunter2": "cron",
    }
    bad = ["0 25 * * * /opt/d hunter2", "0 3 * * /opt/e hunter2", "/opt/f hunter2"]
    write_lines(machine, CRONTAB, *bad, *(f"0 3 * * * {command}" for command in commands))
    assert "hunter2" not in machine.run(f"{CHECK} {STANDALONE}").stdout
    timetable = machine.timetable()
    assert {task.name for task in timetable.tasks} == set(commands.values())
    assert [problem.partition(". Begin")[0] for problem in timetable.problems] == [
        f"cannot read the schedule in line {number} of {CRONTAB}" for number in (1, 2, 3)
    ]


@exhaustive
def test_ignore_task_takes_a_name_or_a_pattern(machine):
    write_lines(machine, CRONTAB, "0 3 * * * rsync a b", "30 4 * * * rsync c d", "0 5 * * * /opt/scan")
    machine.write(CONFIG, "ignore-task rsync-0300")
    assert schedules(machine) == [("rsync-0430", "30 4 * * *"), ("scan", "0 5 * * *")]
    machine.write(CONFIG, "ignore-task rsync-*\nignore-task scna")
    timetable = machine.timetable()
    assert timetable.tasks == (Task("scan", "0 5 * * *"),)
    assert timetable.problems[0].startswith("ignore-task scna in activity.conf matches no task")
    for line in ("ignore-task *", "ignore-check timetable"):
        machine.write(CONFIG, line)
        assert schedules(machine) == []


@exhaustive
def test_time_zone_is_found_and_cron_tz_counts_only_if_cron_supports_it(machine):
    write_lines(machine, CRONTAB, "0 2 * * * /opt/a", "CRON_TZ='Asia/Tokyo'", "0 3 * * * /opt/b")
    machine.run("ln -sf ../usr/share/zoneinfo/Europe/Berlin /etc/localtime")
    timetable = machine.timetable()
    assert (timetable.time_zone, [task.time_zone for task in timetable.tasks]) == ("Europe/Berlin", ["", ""])
    machine.run("rm /etc/localtime; cp /usr/share/zoneinfo/America/Chicago /etc/localtime")
    machine.write("/usr/local/bin/crond", "# The program of cronie contains CRON_TZ.")
    timetable = machine.timetable()
    assert (timetable.time_zone, [task.time_zone for task in timetable.tasks]) == (
        "America/Chicago",
        ["", "Asia/Tokyo"],
    )
    machine.run("echo 'Zone localtime 5:30 - TST' | zic -d /etc -")
    timetable = machine.timetable()
    assert timetable.time_zone == "+0530"
    assert "/etc/localtime" in timetable.problems[0]


@exhaustive
def test_scrubs_and_own_files_are_tasks_but_housekeeping_is_not(machine):
    """The machine also has the real /etc/crontab and /etc/cron.d/e2scrub_all."""
    zfs = (
        r"24 0 {0} * * root if [ $(date +\%w) -eq 0 ] && [ -x /usr/lib/zfs-linux/{1} ]; then /usr/lib/zfs-linux/{1}; fi"
    )
    write_lines(machine, "/etc/cron.d/zfsutils-linux", zfs.format("1-7", "trim"), zfs.format("8-14", "scrub"))
    check = "/usr/share/mdadm/checkarray"
    machine.write(
        "/etc/cron.d/mdadm", rf"57 0 * * 0 root if [ -x {check} ] && [ $(date +\%d) -le 7 ]; then {check} -a; fi"
    )
    machine.write("/var/lib/dpkg/status", "Package: stats\nConffiles:\n /etc/cron.d/stats 0123")
    for name in ("stats", "pveupdate", "photos", "photos.dpkg-old"):
        machine.write(f"/etc/cron.d/{name}", f"0 1 * * * alice /opt/{name}")
    machine.write("/var/spool/cron/crontabs/alice", "0 2 * * * /opt/mail\nnonsense")
    write_lines(machine, CRONTAB, "0 2 * * * run-parts /etc/periodic/daily", "0 23 * * * /sbin/shutdown -h now")
    script = "/var/lib/openmediavault/cron.d/userdefined-1a2b3c4d-0000-4000-8000-000000000000"
    machine.write("/etc/cron.d/openmediavault-userdefined", f"@weekly root outfile=$(mktemp) || exit 1; {script}")
    machine.write("/etc/cron.d/openmediavault-powermngmt", "0 1 * * * root systemctl poweroff >/dev/null 2>&1")
    assert schedules(machine) == [
        ("mdraid-check", "57 0 * * 0#1"),
        ("photos", "0 1 * * *"),
        ("userdefined-1a2b3c4d", "0 0 * * 0"),
        ("zfs-scrub", "24 0 * * 0#2"),
    ]


def install_timers(machine, timers):
    defaults = {"FragmentPath": "/lib/systemd/system/x", "ActiveState": "active", "SubState": "waiting"}
    defaults |= {"Persistent": "no", "RandomizedDelayUSec": "0"}
    blocks = [
        f"TimersCalendar={{ OnCalendar={calendar} ; next_elapse=n/a }}\nId={name}.timer\n"
        + "".join(f"{key}={value}\n" for key, value in (defaults | properties).items())
        for name, (calendar, properties) in timers.items()
    ]
    machine.write("/run/systemd/system/timers", "\n".join(blocks))
    machine.write("/usr/local/bin/systemctl", "#!/bin/sh\ncat /run/systemd/system/timers")


@exhaustive
def test_timer_is_a_task_unless_it_catches_up_or_is_housekeeping(machine):
    own, night = {"FragmentPath": "/etc/systemd/system/x"}, "*-*-* 01:05:00"
    timers = {
        "mdcheck_start": ("Sun *-*-01..07 01:00:00", {}),
        "mdcheck_continue": (night, {}),
        "mdmonitor-oneshot": (night, {"SubState": "running"}),
        "e2scrub_all": (night, {}),
        "btrfs-scrub": (night, {"Persistent": "yes"}),
        "stopped": (night, own | {"ActiveState": "inactive"}),
        "restic": (f"{night} UTC", own),
    }
    install_timers(machine, timers)
    assert machine.timetable().tasks == (Task("mdcheck_start", "0 1 * * 0#1"), Task("restic", "5 1 * * *", "UTC"))
    assert machine.answer(STANDALONE) == "idle"
    machine.write("/var/lib/mdcheck/MD_UUID_1", "")
    assert ("mdcheck_continue", "5 1 * * *") in schedules(machine)
    install_timers(machine, {"restic": (night, own | {"SubState": "running", "RandomizedDelayUSec": "1h"})})
    assert machine.answer(STANDALONE) == "in use: the task restic is running"
    assert "restic has a random delay" in machine.timetable().problems[0]


def write_backup_jobs(machine, jobs):
    machine.write("/etc/pve/jobs.cfg", "\n".join(f"vzdump: {name}\n\tschedule {text}\n" for name, text in jobs.items()))


@exhaustive
def test_calendar_events_have_the_times_that_systemd_computes(machine):
    events = [
        *("daily", "weekly", "monthly", "quarterly", "semiannually", "yearly", "hourly", "2:30", "sat 02:00"),
        *("mon..fri 21:00", "sat..sun", "Mon,Wed 8..17,22:0/15", "*-05 4:00", "Sat *-1..7 15:00", "*-*-01/10 3:00:30"),
        *("Sun *-*-08..14,22..28 01:00:00", "*-*~01 23:00", "Mon *-05~07/1 06:00", "*-01,07-01 00:00:00"),
    ]
    write_backup_jobs(machine, {f"job{number:02}": event for number, event in enumerate(events)})
    for event, (_, schedule) in zip(events, schedules(machine), strict=True):
        command = ["systemd-analyze", "calendar", "--base-time=2030-01-01 00:00:00", "--iterations=20", event]
        output = subprocess.check_output(command, env={"TZ": "UTC", "PATH": "/usr/bin"}, text=True)
        times = islice(CronSim(schedule, datetime(2030, 1, 1, tzinfo=UTC)), 20)
        assert [f"{at:%F %R}" for at in times] == re.findall(r"(\S+ \d\d:\d\d):\d\d UTC", output), event


@exhaustive
def test_proxmox_backup_is_a_task_only_on_its_node(machine):
    jobs = {
        "backup-1": "21:00\n\tnode localhost\n\trepeat-missed 0",
        "backup-2": "*/30",
        "disabled": "21:00\n\tenabled 0",
        "elsewhere": "21:00\n\tnode pve2",
        "repeated": "21:00\n\trepeat-missed 1",
        "past": "2015-10-21\n\nrealm-sync: ldap\n\tschedule daily",
    }
    write_backup_jobs(machine, jobs)
    write_lines(machine, "/etc/pve/vzdump.cron", "0 2 * * 6 root vzdump 100", "0 3 * * 6 root vzdump 101 --node pve2")
    machine.run("ln -s /etc/pve/vzdump.cron /etc/cron.d/vzdump")
    machine.write("/usr/local/bin/vzdump", "")
    assert schedules(machine) == [("backup-1", "0 21 * * *"), ("backup-2", "*/30 * * * *"), ("vzdump", "0 2 * * 6")]


@exhaustive
def test_unraid_has_its_parity_check_mover_and_user_scripts(machine):
    plugins, scripts = "/usr/local/emhttp/plugins", "/boot/config/plugins/user.scripts"
    machine.run(f"mount -t tmpfs none /boot; mkdir -p {plugins}/user.scripts; rm /etc/crontab /etc/cron.d/*")
    machine.write("/etc/unraid-version", "")
    machine.write(CRONTAB, "40 4 * * * /usr/bin/run-parts /etc/cron.daily 1> /dev/null")
    frequencies = {"My Backup": "daily", "sync": "custom", "tunnel": "start"}
    entries = {
        name: {"script": f"{scripts}/scripts/{name}/script", "frequency": at} for name, at in frequencies.items()
    }
    machine.write(f"{scripts}/schedule.json", json.dumps(entries, indent=4))
    write_lines(
        machine,
        "/etc/cron.d/root",
        f"10 0 * * * {plugins}/dynamix.docker.manager/scripts/dockerupdate check &> /dev/null",
        "40 3 * * * /usr/local/sbin/mover start |& logger -t move",
        "0 0 * * 1 [[ $(date +%e -d -7days) -le 7 ]] && /usr/local/sbin/mdcmd check NOCORRECT &> /dev/null || :",
        f"0 5 1,5 * sun {plugins}/dynamix/scripts/zfs_scrub start tank &> /dev/null",
        f"0 6 * * * {plugins}/user.scripts/startCustom.php {scripts}/scripts/sync/script > /dev/null 2>&1",
    )
    assert schedules(machine) == [
        ("My-Backup", "40 4 * * *"),
        ("mover", "40 3 * * *"),
        ("parity-check", "0 0 * * 1#2"),
        ("sync", "0 6 * * *"),
        ("zfs_scrub", "0 5 * * 0#1,0L"),
    ]
    for name, answer in (("tunnel", "idle"), ("My Backup", "in use: the task My-Backup is running")):
        machine.start_as(
            "php", f"{plugins}/user.scripts/startBackground.php '/tmp/user.scripts/tmpScripts/{name}/script'"
        )
        assert machine.answer(STANDALONE) == answer


@exhaustive
def test_synology_task_has_its_name_from_the_task_scheduler(machine):
    machine.run("mount -t overlay -o lowerdir=/usr,upperdir=$(mktemp -d),workdir=$(mktemp -d) none /mnt")
    machine.run("mkdir /mnt/syno; mount --bind /usr/local /mnt/local; mount --rbind /mnt /usr")
    machine.write("/usr/syno/etc/synoschedule.d/root/3.task", "id=3\napp name=#common:command_line#\nname=Photo backup")
    programs = ["syno_disk_health_record", "synoschedtask --run id=3", "synoschedtask --run id=4"]
    write_lines(machine, "/etc/crontab", *(f"0\t3\t*\t*\t*\troot\t/usr/syno/bin/{program}" for program in programs))
    assert schedules(machine) == [("Photo-backup", "0 3 * * *"), ("task-4", "0 3 * * *")]


def install_truenas(machine):
    calls = ["cronjob.run 1 true", "rsynctask.run 2", "cloud_backup.sync 3", "pool.scrub.run 'my tank' 35"]
    write_lines(
        machine,
        "/etc/cron.d/middlewared",
        "45 3 * * * root midclt call config.backup >/dev/null 2>&1",
        "45 3 * * * root midclt call pool.scrub.run boot-pool 7 > /dev/null 2>&1",
        '* * * * * root PATH="/bin:/sbin" midclt call cloudsync.sync 4 > /dev/null 2> /dev/null',
        *(f'00 2 * * sun root PATH="/bin:/sbin" midclt call {call} > /dev/null 2> /dev/null' for call in calls),
    )
    daily = {"minute": "00", "hour": "1", "dom": "*", "month": "*", "dow": "*", "begin": "00:00", "end": "23:59"}
    snapshot = {"id": 1, "schedule": daily}
    following = {"id": 5, "schedule": None, "restrict_schedule": None, "periodic_snapshot_tasks": [snapshot]}
    machine.write("/run/pool.snapshottask.query", json.dumps([snapshot]))
    machine.write("/run/replication.query", json.dumps([following, {"id": 6, "schedule": daily | {"dow": "6"}}]))
    machine.write("/run/core.get_jobs", "[]")
    machine.write("/usr/local/bin/midclt", "#!/bin/sh\ncat /run/$2")


@exhaustive
def test_truenas_task_is_use_while_its_job_runs(machine):
    install_truenas(machine)
    weekly = ["cloud_backup-3", "cronjob-1", "rsynctask-2", "scrub-my"]
    assert dict(schedules(machine)) == dict.fromkeys(weekly, "0 2 * * 0") | {
        "cloudsync-4": "* * * * *",
        "snapshot-1": "0 1 * * *",
        "replication-5": "0 1 * * *",
        "replication-6": "0 1 * * 6",
    }
    for method, arguments, answer in (
        ("cronjob.run", [1, True], "in use: the task cronjob-1 is running"),
        ("replication.run", [5, False], "in use: the task replication-5 is running"),
        ("cloudsync.sync", [4], "idle"),
        ("update.download", [], "idle"),
    ):
        machine.write("/run/core.get_jobs", json.dumps([{"method": method, "arguments": arguments}]))
        assert machine.answer(STANDALONE) == answer


@exhaustive
@pytest.mark.parametrize("fault", ["exit 1", "echo nonsense", "exec sleep 1d"])
def test_failed_list_hides_no_other_task_and_delays_only_an_ordinary_power_off(machine, fault):
    install_truenas(machine)
    machine.run(f"sed -i s/^LIST_TIME_LIMIT=.*/LIST_TIME_LIMIT=1/ {CHECK}")
    machine.write("/usr/local/bin/midclt", f"#!/bin/sh\n{fault}")
    timetable = machine.timetable()
    assert timetable.is_incomplete
    assert Task("cronjob-1", "0 2 * * 0") in timetable.tasks
    assert machine.answer(STANDALONE) == "idle"
    assert re.match(r"unknown: cannot list the truenas \w+, so a task may be running", machine.answer("--counters"))


@exhaustive
def test_timetable_is_incomplete_during_a_shutdown_and_just_after_a_boot(machine):
    machine.run("mkdir -p /run/systemd/system")
    for state in ("stopping", "running"):
        machine.write("/usr/local/bin/systemctl", f"#!/bin/sh\necho {state}")
        assert machine.timetable().is_incomplete is (state == "stopping")
    machine.run("echo 30.00 30.00 >/run/uptime; mount --bind /run/uptime /proc/uptime")
    assert (machine.timetable().is_incomplete, machine.timetable().problems) == (True, ())


@exhaustive
def test_hung_timetable_does_not_change_the_answer(machine):
    machine.run(f"sed -i 's/^TIME_LIMIT=.*/TIME_LIMIT=3/; s/^list_crontabs() {{$/& sleep 1d/' {CHECK}")
    assert machine.timetable().is_incomplete
    assert machine.answer(STANDALONE) == "idle"
