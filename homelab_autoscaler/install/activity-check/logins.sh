# Use by a person: desktops, terminals, commands and inhibitors.

check_desktops() {
  [ -z "$ignore_logins" ] || return 0
  sessions=$(list_sessions)
  echo "$sessions" | grep ^desktop | while read -r _ uid state _; do
    [ "$action $state" = 'sleep away' ] || echo "$uid has a graphical session"
  done | name_users
}

# Terminals, commands over SSH, and jobs that outlive their login. For the fields of /proc/PID/stat, see proc(5).
check_commands() {
  reasons=$({
    list_sessions || true
    stat -c 'terminal %t:%T %X' /dev/pts/* /dev/tty?* /dev/hvc* /dev/console || true
    grep_processes status -E '^(Uid|NSpid):'
    for variable in SSH_CONNECTION SUDO_USER DOAS_USER ACTIVITY_CHECK_PID; do
      grep_processes environ -l $variable= | sed "s/$/ $variable/"
    done
    grep_processes cgroup -E '/(user|machine|qemu).slice/'
    grep_processes stat ''
  } | awk -v self="$ACTIVITY_CHECK_PID" -v now="$(date +%s)" -v ignore_logins="$ignore_logins" \
    -v ignored="$ignored_programs" '
    function read_proc(p, file,  reader, text) {
      reader = "tr \"\\0\\n\" \"  \" </proc/" p "/" file
      reader | getline text
      close(reader)
      return text
    }
    function is_shell(p) { return name[p] ~ /^((a|ba|c|da|fi|k|mk|rba|tc|z)?sh|ksh93|nu)$/ }
    function is_interactive(p,  line) {
      line = read_proc(p, "cmdline")
      return (tty[p] != "0:0" || line ~ /^-/) && line ~ /^[^ ]*( (--rcfile|--init-file|-[oO]) [^ ]+| -[^ ]*)* *$/
    }
    function is_ssh_server(p) { return name[p] ~ /^(sshd|sshd-session|sshd-auth|dropbear)$/ }
    function is_multiplexer(p) { return name[p] ~ /^(tmux|tmux: .*|screen|SCREEN|zellij)$/ }
    function is_helper(p) {
      return name[p] ~ /^(a?getty|login|su|sudo|doas|run0|runuser|newgrp|.sd-pam.|ssh-agent|dbus-launch|gitstatusd.*)$/
    }
    function is_sftp(p) {
      return name[p] == "sftp-server" || is_ssh_server(p) && read_proc(p, "cmdline") ~ /@internal-sftp *$/
    }
    function is_check(p) { return p == self || name[p] == "homelab-activit" || has_variable[p, "ACTIVITY_CHECK_PID"] }
    function is_from_login(p) {
      if (in_text_session[p]) return 1
      if (in_service[p]) return 0
      # sudo and doas remove SSH_CONNECTION. Services also use them, but wait for their command.
      if (parent[p] == 1 && (has_variable[p, "SUDO_USER"] || has_variable[p, "DOAS_USER"])) return 1
      return has_variable[p, "SSH_CONNECTION"]
    }
    function is_daemon(p) {  # Such as gpg-agent or a FUSE mount.
      if (is_multiplexer(p) || name[p] == "mosh-server") return 1
      return session[p] == p && (name[p] == "ssh" || system("test /proc/" p "/cwd -ef /") == 0)
    }
    function starts_command(p) {
      if (is_ssh_server(p)) return 0
      if (is_ssh_server(parent[p])) return session[p] == p
      return is_from_login(p) && !is_from_login(parent[p]) && !is_daemon(p)
    }
    function starts_login(p) {
      if (tty[p] == "0:0") return starts_command(p)
      if (tty[p] ~ /^88:/) return p != 1  # A pseudo-terminal. Consoles also show login screens and desktops.
      return !(tty[p] in desktop) && (name[p] == "login" || is_shell(p) && is_interactive(p))
    }
    function has_new_work(p,  list, n) {  # At its prompt, dash keeps finished jobs as zombies.
      for (n = split(read_proc(p, "task/" p "/children"), list); n > 0; n--) if (!(list[n] in zombie)) return 1
      return read_proc(p, "stat") ~ /\) [RD] /
    }
    function is_ignored(program) {  # The kernel keeps only 15 characters of a name.
      return index(ignored, ":" tolower(program) (length(program) < 15 ? ":" : ""))
    }
    function is_working(p) {
      if (is_ignored(name[p])) return 0
      if (!is_shell(p)) return !is_helper(p) && !is_multiplexer(p) && !is_ssh_server(p)
      if (read_proc(p, "cmdline") ~ /homelab-activity-check/) return 0
      # In a loop of short commands, the current one is newer than the list of processes.
      if (state[p] ~ /[RD]/ || foreground[p] > 0 && !(foreground[p] in groups)) return 1
      return children[p] == "" && (!is_interactive(p) || has_new_work(p))
    }
    function visit(p, in_login,  list, n) {
      if (is_check(p) || (p in container)) return
      if (is_sftp(p)) { if (!is_ignored("sftp")) print uid[p], "sftp", p; return }
      # An rsync daemon starts a child for each client.
      in_login = in_login || starts_login(p) || name[p] == "rsync" && name[parent[p]] == "rsync"
      if (in_login && !(group[p] in own_group)) {
        if (is_working(p)) { print uid[p], "is running", name[p]; return }
        takes_input = is_shell(p) || is_multiplexer(p) || is_ignored(name[p])
        if (takes_input && recent[tty[p]] && !ignore_logins) logged_in[uid[p]] = 1
      }
      for (n = split(children[p], list); n > 0; n--) visit(list[n], in_login)
    }
    $1 == "desktop" { desktop[sprintf("4:%x", $4)] = 1; next }
    $1 == "text" { text_session[$2] = 1; next }
    $1 == "terminal" { recent[$2] = (now - $3 < 3600); next }  # Only input changes the access time.
    { split($1, path, "/"); p = path[3] }
    path[4] == "status:Uid:" { uid[p] = $2; next }
    path[4] == "status:NSpid:" { if (NF > 2) container[p] = 1; next }
    path[4] == "environ" { has_variable[p, $2] = 1; next }
    path[4] ~ /^cgroup:/ {
      if ((path[7] in text_session) || $0 ~ /tmux-spawn-/) in_text_session[p] = 1
      if (path[5] != "user.slice" || path[7] ~ /^user@/) in_service[p] = 1
      next
    }
    { sub(/^[^:]*:/, ""); stat[p] = stat[p] $0 }  # A name can contain line breaks.
    END {
      for (p in stat) {
        match(stat[p], /\(.*\)/)
        $0 = substr(stat[p], RSTART + RLENGTH)
        if ($1 ~ /[XZ]/) { zombie[p] = 1; continue }
        name[p] = substr(stat[p], RSTART + 1, RLENGTH - 2)
        state[p] = $1; parent[p] = $2; group[p] = $3; groups[$3] = 1; session[p] = $4; foreground[p] = $6
        tty[p] = sprintf("%x:%x", int($5 / 256) % 4096, $5 % 256 + int($5 / 1048576) * 256)
        children[$2] = children[$2] " " p
      }
      if (!(self in parent)) exit 1
      for (p = self; p in parent; p = parent[p]) { own_group[group[p]] = 1; recent[tty[p]] = 0 }
      for (p in parent) if (!(parent[p] in parent)) visit(p, 0)
      for (user in logged_in) print user, "used a terminal in the last hour"
    }')
  printf '%s\n' "$reasons" | while read -r uid text; do
    case $text in
      sftp*) if is_transferring "${text#sftp }"; then echo "$uid is running sftp"; fi ;;
      *) printf '%s\n' "$uid $text" ;;
    esac
  done | name_users
}

# An sshfs mount or a file manager keeps its SFTP server, the process $1, running while it is idle.
is_transferring() {
  counters=$(grep '^[rw]char' "/proc/$1/io") || return 0
  has_changed "sftp-$1" "$counters" || stat -L -c %F "/proc/$1/fd/"* | grep -q regular
}

check_inhibitors() {
  has_logind || return 0
  list=$(busctl call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager ListInhibitors)
  # Each entry is: "WHAT" "WHO" "WHY" "MODE" UID PID. WHO can be a command line, so only its first word is shown.
  printf '%s\n' "$list" | sed 's/\\./?/g' | awk -F '"' -v action="$action" '{
    for (i = 2; i < NF; i += 8) if ($(i + 6) ~ /^block/ && match($i, action "|sleep|idle"))
      print substr($i, RSTART, RLENGTH), $(i + 7), $(i + 2)
  }' | while read -r what _ pid who _; do
    grep -q kubepods "/proc/$pid/cgroup" || printf '%s\n' "${who:-a program} inhibits $what"
  done
}

has_logind() { is_running systemd-logind elogind elogind-daemon && is_installed loginctl; }

# Prints "desktop UID present|away CONSOLE" for each graphical session, and "text SCOPE" for each SSH or console login.
list_sessions() {
  has_logind || return 0
  for _ in 1 2 3; do # A session can end between the two calls.
    list=$(loginctl list-sessions --no-legend) || continue
    list=$(printf '%s\n' "$list" | awk '{ print $1 }' | xargs -r loginctl show-session \
      -p Scope -p User -p Class -p Type -p State -p VTNr -p IdleHint -p LockedHint) || continue
    echo "$list" | awk -v RS= '/Class=user/ {
      for (i = 1; i <= NF; i++) { split($i, pair, "="); value[pair[1]] = pair[2] }
      if (value["Type"] == "tty") print "text", value["Scope"]
      if (value["Type"] ~ /x11|wayland|mir/ && value["State"] != "closing")
        print "desktop", value["User"], ($0 ~ /Hint=yes/ ? "away" : "present"), value["VTNr"]
    }'
    return
  done
  return 1
}

# Replaces the UID at the start of each line with a name, and drops ignored users.
name_users() {
  sort -u | while read -r uid text; do
    [ -n "$uid" ] || continue
    user=$(getent passwd "$uid" | cut -d : -f 1)
    case $ignored_users in *":${user:-$uid}:"* | *":$uid:"*) ;; *) printf '%s\n' "${user:-user $uid} $text" ;; esac
  done
}
