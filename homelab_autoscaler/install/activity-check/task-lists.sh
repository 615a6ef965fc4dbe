# The tasks outside crontabs. For the records that these functions print, see check_timetable.

# Appliances write their crontabs late in the boot, and systemd stops its timers early in a shutdown.
list_boot_state() {
  if [ "$now" -lt 120 ]; then echo unsettled; fi
  [ -d /run/systemd/system ] || return 0
  if [ "$(timeout $LIST_TIME_LIMIT systemctl is-system-running)" = stopping ]; then echo unsettled; fi
}

# Scrubs, and the timers that an administrator has written.
list_systemd_timers() {
  [ -d /run/systemd/system ] || return 0
  timers=$(timeout $LIST_TIME_LIMIT systemctl show '*.timer' \
    -p Id -p FragmentPath -p ActiveState -p SubState -p Persistent -p TimersCalendar -p RandomizedDelayUSec)
  printf '%s\n' "$timers" | awk -v RS= -F '\n' -v OFS='\t' -v paused="$(echo /var/lib/mdcheck/MD_UUID_*)" '{
    for (i = 1; i <= NF; i++) value[substr($i, 1, index($i, "=") - 1)] = substr($i, index($i, "=") + 1)
    name = value["Id"]
    sub(/\.timer$/, "", name)
    is_scrub = name ~ /^(zfs|zpool|btrfs).*scrub|^mdcheck_|^raid-check$/
    is_own = value["FragmentPath"] ~ /^\/(etc|usr\/local|root|home|opt|srv)\// && name !~ /^snap\./
    if (value["ActiveState"] != "active" || !is_scrub && !is_own) next
    has_no_work = name == "mdcheck_continue" && paused ~ /\*$/
    role = value["Persistent"] == "yes" || has_no_work ? "run" : "wake"
    for (i = 1; i <= NF; i++) {
      if (!sub(/^TimersCalendar=. OnCalendar=/, "", $i)) continue
      sub(/ ;.*/, "", $i)
      print "task", role, name, "calendar", $i, "", "the timer " name
    }
    if (value["RandomizedDelayUSec"] ~ /[0-9](h|d|w)|[0-9][0-9]min/) {
      print "problem", name, "the timer " name " has a random delay, so it may be missed. Set Persistent to true in it"
    }
    if (value["SubState"] == "running") print "running", name
  }'
}

# check_tasks finds a running backup. Older versions of Proxmox keep their jobs in /etc/cron.d/vzdump.
list_proxmox_backups() {
  [ ! -d /etc/pve ] || [ -n "$(ls /etc/pve)" ] # The folder is empty while pve-cluster is stopped.
  [ -e /etc/pve/jobs.cfg ] || return 0
  jobs=$(timeout $LIST_TIME_LIMIT cat /etc/pve/jobs.cfg)
  printf '%s\n' "$jobs" end: | tr -d '\r' | awk -v OFS='\t' -v node="$(uname -n | cut -d . -f 1)" '
    /^[a-z]/ {
      if (name) print "task", role, name, "calendar", schedule, "", "line " line " of /etc/pve/jobs.cfg"
      name = $1 == "vzdump:" ? $2 : ""
      line = NR
      role = "wake"
      schedule = ""
      next
    }
    $1 == "enabled" && $2 == 0 || $1 == "node" && $2 != node || $1 == "repeat-missed" && $2 != 0 { role = "none" }
    sub(/^[ \t]*schedule[ \t]+/, "") { schedule = $0; line = NR }'
}

# The plugin User Scripts. The crontab has the custom schedules, and its run-parts lines start all other scripts.
list_unraid_scripts() {
  schedules=/boot/config/plugins/user.scripts/schedule.json
  [ -e $schedules ] && [ -d /usr/local/emhttp/plugins/user.scripts ] || return 0
  awk -F '"' '
    $2 == "script" { folder = $4; sub(/\/script$/, "", folder); sub(/.*\//, "", folder) }
    $2 == "frequency" && $4 ~ /^(hourly|daily|weekly|monthly)$/ { print $4, folder }' $schedules |
    while read -r frequency name; do
      schedule=$(awk "/^[^#].*run-parts .etc.cron.$frequency/ { print \$1, \$2, \$3, \$4, \$5; exit }" \
        /var/spool/cron/crontabs/root)
      printf 'task\twake\t%s\tdcron\t%s\t\tthe user script %s\n' "$name" "$schedule" "$name"
    done
  grep_processes cmdline -l '/tmpScripts/' | while read -r file; do
    tr '\0' ' ' <"$file" |
      awk -F / -v OFS='\t' 'sub(/.*startBackground.php .*\/tmpScripts\//, "") { print "running", $1 }'
  done
}

# Usage: ask_truenas METHOD FILTER PROGRAM. PROGRAM is for jq, and turns one entry into the fields of a record.
ask_truenas() {
  [ -e /etc/cron.d/middlewared ] || return 0
  entries=$(timeout $LIST_TIME_LIMIT midclt call "$1" "$2")
  # shellcheck disable=SC2016 # This is jq.
  printf '%s\n' "$entries" | jq -r 'def task($name): .schedule as $at | "\($name)-\(.id)" |
    ["task", "wake", ., "cron", "\($at.minute) \($at.hour) \($at.dom) \($at.month) \($at.dow)", "", "the task \(.)"];
    .[] | '"$3 | @tsv"
}

list_truenas_snapshots() { ask_truenas pool.snapshottask.query '[["enabled", "=", true]]' 'task("snapshot")'; }

# A replication without a schedule follows its snapshot task.
list_truenas_replications() {
  ask_truenas replication.query '[["enabled", "=", true], ["auto", "=", true]]' '
    if .schedule then . else {id, schedule: (.restrict_schedule // .periodic_snapshot_tasks[].schedule)} end |
    task("replication")'
}

# Cron only asks the middleware to start a job. The names match those from /etc/cron.d/middlewared.
list_truenas_jobs() {
  ask_truenas core.get_jobs '[["state", "in", ["RUNNING", "WAITING"]]]' '
    select(.method | test("^((cronjob|rsynctask|replication)[.]run|(cloudsync|cloud_backup)[.]sync)$")) |
    ["running", "\(.method | split(".")[0])-\(.arguments[0] | numbers)"]'
}
