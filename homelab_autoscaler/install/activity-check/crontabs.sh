# The tasks in crontabs. TrueNAS, Unraid, Synology and OpenMediaVault write most of their tasks there too.
# For the records that these functions print, see check_timetable.

list_crontabs() {
  daemon=$(command -v crond || command -v cron || echo /dev/null)
  packaged=$(list_packaged_crontabs | tr '\n' ' ')
  for file in /var/spool/cron/crontabs/* /var/spool/cron/tabs/* /var/spool/cron/* /etc/crontab /etc/cron.d/*; do
    case $file in /etc/cron.d/*.* | *~ | /var/spool/*/tmp.* | */cron.update) continue ;; esac # Cron skips these.
    if [ -f "$file" ]; then set -- "$@" "$file"; fi
  done
  # Debian's cron ignores CRON_TZ.
  awk -v has_zones="$(grep -c CRON_TZ "$daemon")" -v packaged=" $packaged" -v system_name="$(appliance_name)" \
    "$CRONTAB_PROGRAM" "$@" /dev/null
}

appliance_name() {
  if [ -e /etc/unraid-version ]; then echo unraid; elif [ -d /usr/syno ]; then echo synology; fi
}

list_packaged_crontabs() {
  grep -Eo '^ /etc/cron\.d/[^ ]+' /var/lib/dpkg/status || true
  for file in /etc/cron.d/*; do
    if timeout 1 rpm -qf "$file" || timeout 1 pacman -Qo "$file"; then echo "$file" >&4; fi 4>&1 >/dev/null
  done
}

# shellcheck disable=SC2016 # This is awk.
CRONTAB_PROGRAM='
function take_word(  word) {
  word = $1
  sub(/^ *[^ ]* */, "")
  return word
}
function base_name(path) {
  sub(/.*\//, "", path)
  return path
}
# Returns the file name of the first program that does the work, or "cron". Any other word could be a secret.
function find_program(command,  steps, count, i, word, fallback) {
  gsub(/\\./, "?", command)
  if (match(command, /^["\047]\/[-A-Za-z0-9_.\/]+["\047]/)) command = substr(command, 2, RLENGTH - 2)
  gsub(/"[^"]*"|\047[^\047]*\047|`[^`]*`|\$\([^)]*\)/, "?", command)
  sub(/[%#"\047].*/, "", command)
  fallback = "cron"
  count = split(command, steps, /&&|\|\||;/)
  for (i = 1; i <= count; i++) {
    while (sub(/^ *([({!]|(if|then|exec) |[A-Za-z_][A-Za-z0-9_]*=[^ ]*)/, "", steps[i]) ||
      sub(/^ *([^ ]*\/)?(nice|ionice|chronic|nohup|env|time|timeout)( +-[^ ]+| +[0-9.]+[smhd]?)* /, "", steps[i]) ||
      sub(/^ *([^ ]*\/)?(sh|bash|python3?|perl|php|systemd-inhibit|sudo( +-u +[^ ]+)?)( +-[^ ]+)* /, "", steps[i]) ||
      sub(/^ *([^ ]*\/)?flock( +-[^ ]+| +[0-9]+)* +[^ ]+( +-c)? /, "", steps[i])) continue
    split(steps[i], word, /[ <>|&)]+/)
    if (word[1] == "") word[1] = word[2]
    if (word[1] ~ /^(cd|test|command|\.|source|export|set|trap|umask|exit|true)$/) continue
    if (word[1] ~ /^(\.|~|\$HOME)?\/[-A-Za-z0-9_.\/]*[A-Za-z0-9]$/) return base_name(word[1])
    if (word[1] !~ /^[a-z][-a-z0-9_.]*$/ || system("command -v " word[1] " >/dev/null")) continue
    if (word[1] !~ /^(sleep|echo)$/) return word[1]
    fallback = word[1]
  }
  return fallback
}
# The appliances start many tasks with the same program. An argument has the name or the ID of the task.
function find_name(command, program,  word, file, line, name) {
  if (match(command, /\/openmediavault\/cron\.d\/[a-z]+-[0-9a-f]+/)) return base_name(substr(command, RSTART, RLENGTH))
  if (program == "mdcmd") return "parity-check"
  if (program == "checkarray") return "mdraid-check"
  if (command ~ /zfs-linux\/scrub/) return "zfs-scrub"
  if (program == "startCustom.php" && sub(/\/script( .*)?$/, "", command)) return base_name(command)
  if (FILENAME == "/etc/cron.d/middlewared" && sub(/.*midclt call /, "", command)) {
    sub(/^pool\./, "", command)
    split(command, word, /\.[a-z]+ +\047?| *\047? +/)
    return word[1] "-" word[2]
  }
  if (program != "synoschedtask" || !match(command, /id=[0-9]+/)) return program
  name = "task-" substr(command, RSTART + 3, RLENGTH - 3)
  file = "/usr/syno/etc/synoschedule.d/root/" substr(name, 6) ".task"
  while ((getline line <file) > 0) if (sub(/^name=/, "", line) && line ~ /[A-Za-z]/) name = line
  close(file)
  return name
}
function is_task(command, program,  file) {
  file = base_name(FILENAME)
  if (FILENAME ~ /^\/var\/spool/ && file != "root") return 0
  if (program ~ /^(shutdown|poweroff|halt|reboot|rtcwake|synoshutdown)$/) return 0
  if (program == "systemctl" && command ~ /systemctl +(poweroff|halt|reboot|suspend|hibernate|hybrid-sleep)/) return 0
  if (command ~ /run-parts.* \/etc\/(cron\.|periodic\/)|\/run-crons/) return 0
  if (program == "vzdump" && match(command, /--node [^ ]+/)) return substr(command, RSTART + 7, RLENGTH - 7) == node
  if (system_name == "unraid" && command ~ /\/usr\/local\/emhttp\//) return command ~ /scrub|backup|mover|startCustom/
  if (system_name == "synology" && program ~ /^syno/) return program == "synoschedtask"
  if (FILENAME !~ /^\/etc\/cron\.d/) return 1
  if (file == "middlewared") {
    if (command ~ /scrub\.run (boot-pool|freenas-boot) /) return 0
    return command ~ /midclt call ((cronjob|rsynctask|pool\.scrub)\.run|(cloudsync|cloud_backup)\.sync) /
  }
  if (command ~ /zfs-linux\/scrub|mdadm\/checkarray|raid-check|(zpool|btrfs)[- ]scrub/) return 1
  if (index(packaged, " " FILENAME " ") || system_name == "synology") return 0
  # Installers generate some of these files, so no package owns them.
  return file !~ /^(anacron|apticron|certbot|cron-apt|e2scrub_all|php|popularity-contest|pveupdate|sysstat)$/ &&
    file !~ /^(zfsutils-linux|openmediavault-mkrrdgraph)$/
}
BEGIN {
  OFS = "\t"
  "uname -n" | getline node
  sub(/\..*/, "", node)
}
FNR == 1 { zone = "" }
{
  gsub(/\r/, "")
  gsub(/\t/, " ")
  sub(/^ *-?/, "")  # With a dash, cronie does not log the command.
}
/^(#|$)/ { next }
/^["\047]?[A-Za-z_][A-Za-z0-9_]*["\047]? *=/ {
  gsub(/["\047 ]/, "")
  if (has_zones && sub(/^CRON_TZ=/, "")) zone = $0
  next
}
{
  schedule = take_word()
  if (schedule !~ /^@/) for (i = 1; i < 5; i++) schedule = schedule " " take_word()
  has_user = FILENAME ~ /^\/etc/ && system_name != "unraid"
  if (has_user && take_word() ~ /\// || !NF) schedule = ""
  program = find_program($0)
  role = is_task($0, program) ? "wake" : "none"
  if (system_name == "unraid" && (schedule ~ /^@[hdwmy]/ || $0 ~ /^ID=[^ ]+ +FREQ=/) && role == "wake") role = "run"
  syntax = system_name == "unraid" ? "dcron" : "cron"
  print "task", role, find_name($0, program), syntax, schedule, zone, "line " FNR " of " FILENAME, $0
}
'

# Prints the processes that cron has started. Debian's cron and cronie start them from a copy of the daemon.
list_cron_jobs() {
  uptime=$(cut -d ' ' -f 1 /proc/uptime)
  grep_processes stat '' | awk -v uptime="$uptime" -v time="$(date +%H:%M:%S)" '
    function is_cron(pid) { return (pid in parent) && name[pid] ~ /^crond?$/ }
    match($0, /\(.*\)/) {
      pid = substr($1, index($1, ":") + 1)
      name[pid] = substr($0, RSTART + 1, RLENGTH - 2)
      $0 = substr($0, RSTART + RLENGTH)
      if ($1 !~ /[XZ]/) parent[pid] = $2
      age[pid] = uptime - $20 / 100
    }
    END {
      split(time, part, ":")
      now = part[1] * 3600 + part[2] * 60 + part[3] + 2  # The margin is for rounding.
      for (pid in parent) {
        if (!is_cron(parent[pid]) || is_cron(pid) || name[pid] == "sendmail") continue
        first = is_cron(parent[parent[pid]]) ? parent[pid] : pid
        is_from_boot = age[parent[first]] - age[first] < 1
        print pid, (is_from_boot ? -1 : int(((now - age[first]) % 86400 + 86400) % 86400 / 60))
      }
    }' | while read -r pid minute; do
    is_in_container "$pid" || printf 'job\t%s\t%s\n' "$minute" "$(tr '\0\t\n\r' '    ' <"/proc/$pid/cmdline")"
  done
}
