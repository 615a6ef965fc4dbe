# The timetable: the scheduled tasks of a standalone machine, which the operator wakes it for.

TASK_LISTS='boot_state crontabs cron_jobs systemd_timers proxmox_backups unraid_scripts'
TASK_LISTS="$TASK_LISTS truenas_snapshots truenas_replications truenas_jobs"
LIST_TIME_LIMIT=6

# Prints a reason for each running task, and "timetable: LINE" for each line that power/timetable.py reads.
#
# Each list_NAME prints records whose fields are separated by tabs:
#   task ROLE NAME SYNTAX SCHEDULE ZONE PLACE COMMAND
#   running NAME
#   problem NAME TEXT
#   unsettled             The machine is booting or shutting down, so a list may be too short.
#   job MINUTE COMMAND    A process that cron started in this minute of the day, or with -1, at its own start.
# With the ROLE "wake", a task needs the machine to be on. With "run", it catches up by itself, and only counts while it
# runs. With "none", it never counts. A COMMAND can contain a secret, and must not be printed here.
check_timetable() {
  [ -n "$is_standalone" ] || return 0
  for list in $TASK_LISTS; do
    {
      set +e
      (set -e; "list_$list")
      # shellcheck disable=SC2181 # In a condition, `set -e` has no effect.
      [ $? = 0 ] || printf 'failed\t%s\n' "$list"
    } | while IFS= read -r record; do printf '%.4000s\n' "$record"; done & # Whole lines do not mix in the pipe.
  done | awk -F '\t' -v year="$(date +%Y)" -v ignored="$ignored_tasks" -v may_fail="$ignore_traffic" \
    "$SCHEDULE_FUNCTIONS$TIMETABLE_PROGRAM"
}

# shellcheck disable=SC2016 # This is awk.
TIMETABLE_PROGRAM='
function to_name(text) {
  gsub(/[^A-Za-z0-9._]+/, "-", text)
  sub(/^[-._]+/, "", text)
  text = substr(text, 1, 40)
  sub(/-$/, "", text)
  return text == "" ? "task" : text
}
function report(text) { print "timetable: " text }
# Adds the time to the names of different commands that use the same program.
function make_name_unique(task,  field) {
  if (commands_named[name[task]] < 2 || schedule[task] !~ /^[0-9]+ [0-9]+ /) return
  split(schedule[task], field, " ")
  name[task] = sprintf("%s-%02d%02d", name[task], field[2], field[1])
}
function ignore(pattern,  task, is_found, expression) {
  expression = pattern
  gsub(/\./, "[.]", expression)
  gsub(/\*/, ".*", expression)
  for (task in name) if (name[task] ~ "^" expression "$") { role[task] = "none"; is_found = 1 }
  if (is_found || is_incomplete || pattern ~ /\*/) return
  report("problem ignore-task " pattern " in activity.conf matches no task. Correct the name, or remove the line")
}
function report_task(task) {
  if (schedule[task] == "") {
    report("problem cannot read the schedule in " place[task] ". " fix[task])
  } else if (schedule[task] != "never") {
    report("task " name[task] " " schedule[task] (zone[task] == "" ? "" : " " zone[task]))
  }
  if (name[task] in problem) report("problem " problem[name[task]])
}
# A task that starts more than once an hour could always be running.
function counts_as_use(task) { return role[task] != "none" && schedule[task] ~ /^[0-9]+ / }
function was_due(task, minute,  field) {
  if ((task in at_boot) || minute < 0) return (task in at_boot) && minute < 0
  split(schedule[task], field, " ")
  if (!has(to_set(field[1], 0, 59), minute % 60)) return 0
  return zone[task] != "" || has(to_set(field[2], 0, 23), int(minute / 60))
}
function squeeze(text) {
  gsub(/[ \\]/, "", text)
  return text
}
# Cron runs `sh -c COMMAND`, up to a percent sign. Some shells then replace themselves with the program.
function similarity(task, process, minute,  text, word, count, score) {
  text = process
  if (sub(/^[^ ]* -c /, "", text) && index(squeeze(command[task]) "%", squeeze(text) "%") == 1) {
    return 1000 + !!was_due(task, minute)
  }
  if (!was_due(task, minute)) return -1
  for (count = split(process, word, " "); count > 0; count--) if (index(command[task], word[count])) score++
  return score + 0
}
function find_task_of(process, minute,  task, score, best, best_score) {
  for (task = 1; task <= tasks; task++) {
    if (!(task in from_crontab)) continue
    score = similarity(task, process, minute) + counts_as_use(task) / 2 + 1
    if (score >= 1 && score > best_score) { best = task; best_score = score }
  }
  return best
}
$1 == "task" {
  task = ++tasks
  role[task] = $2; name[task] = to_name($3); zone[task] = $6; place[task] = $7; command[task] = $8
  schedule[task] = $4 == "calendar" ? from_calendar($5, year) : from_cron($5, $8, $4 == "dcron")
  fix[task] = $4 == "calendar" ? "Use a form such as sun 03:00" : "Begin with minute, hour, day, month and weekday"
  if ($5 ~ /^@(reboot|noauto)$/) { role[task] = "none"; at_boot[task] = 1 }
  if ($8 == "") next
  from_crontab[task] = 1
  if (role[task] != "none" && schedule[task] != "" && !is_known[$8]++) commands_named[name[task]]++
}
$1 == "running" { running[to_name($2)] = 1 }
$1 == "problem" { problem[to_name($2)] = $3 }
$1 == "job" { job[++jobs] = $3; job_minute[jobs] = $2 }
$1 == "unsettled" { is_incomplete = 1; report("incomplete") }
$1 == "failed" {
  is_incomplete = 1
  gsub(/_/, " ", $2)
  report("incomplete cannot list the " $2 ". If that repeats, check the service that runs them")
  if (!may_fail) print "unknown: cannot list the " $2 ", so a task may be running. Check the service that runs them"
}
END {
  for (task in from_crontab) make_name_unique(task)
  for (count = split(ignored, patterns, " "); count > 0; count--) ignore(patterns[count])
  for (; jobs > 0; jobs--) is_running[find_task_of(job[jobs], job_minute[jobs])] = 1
  for (task = 1; task <= tasks; task++) {
    if (role[task] == "wake") report_task(task)
    if (counts_as_use(task) && (task in is_running || name[task] in running)) print "the task " name[task] " is running"
  }
}
'

# Prints the name of the time zone, or "unknown". Some systems copy its file instead of linking to it.
time_zone() {
  [ -e /etc/localtime ] || { echo UTC && return; }
  file=$(readlink /etc/localtime | grep zoneinfo/) || file=$(
    find /usr/share/zoneinfo/ -type f -size "$(wc -c </etc/localtime)c" -exec cmp -s /etc/localtime {} \; -print | sort
  )
  echo "${file:-unknown}" | sed -E 's,.*zoneinfo/(posix/|right/)?,,; q'
}
