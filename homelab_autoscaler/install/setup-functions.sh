# shellcheck shell=sh disable=SC2016,SC2030,SC2031 # Quoted code is for another shell, and subshells limit a change.
# These functions prepare a machine. The calls after them show which ones run here. They can run more than once.
set -eu
umask 022
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"
cd /

CHECK=/usr/local/sbin/homelab-activity-check
RECEIPT=/run/homelab-autoscaler-restricted-key
LACKS_COMMAND='This key cannot run this command. Run homelab-autoscaler init again to allow it.'

has() { command -v "$1" >/dev/null; }
fail() { printf '%s\n' "$*" >&2 && exit 1; }
step='inspect the machine'
trap '[ $? = 0 ] || echo "Setup failed: cannot $step. Fix the problem above, then run this again." >&2' EXIT
trap 'fail "The script was interrupted."' HUP INT TERM

# An appliance resets its users and most of its files at a boot or an update, except for $folder.
inspect_machine() {
  [ "$(id -u)" = 0 ] || fail 'This script needs root. Log in as root, or install sudo.'
  for program in awk base64 gzip sha256sum; do has $program || fail "Install $program."; done
  folder='' power_off='' wake_on_lan_setting=''
  if has midclt; then # TrueNAS
    folder=/root/homelab-autoscaler power_off="$(command -v midclt) call system.shutdown homelab-autoscaler"
    wake_on_lan_setting='add "ethtool -s CARD wol g" under System > Advanced Settings > Init/Shutdown Scripts'
  elif [ -e /etc/unraid-version ]; then
    folder=/boot/config/homelab-autoscaler power_off=$(command -v poweroff)
    wake_on_lan_setting='add "ethtool -s eth0 wol g" to /boot/config/go, and run that command once'
  elif [ -x /usr/syno/sbin/synoshutdown ]; then
    folder=/usr/local/etc/homelab-autoscaler power_off='/usr/syno/sbin/synoshutdown -s'
    wake_on_lan_setting='enable it under Control Panel > Hardware & Power > General'
  elif ! has systemctl; then
    power_off=$(command -v poweroff || echo /sbin/poweroff)
    wake_on_lan_setting='run "ethtool -s CARD wol g" now and at every boot'
  fi
  is_appliance=${folder:+yes}
  [ -n "$folder" ] || [ -w /usr/local/sbin ] || [ -w /usr/local ] || folder=/root/homelab-autoscaler
}

# Fails if a user other than root can change what the path refers to. Follows links.
require_root_path() (
  [ "$1" = / ] || require_root_path "$(dirname "$1")" || exit
  if [ -L "$1" ]; then
    [ -e "$1" ] || fail "$1 is a broken link. Repair or remove it."
    target=$(readlink "$1")
    case $target in /*) ;; *) target=$(dirname "$1" | sed 's,^/$,,')/$target ;; esac
    require_root_path "$(dirname "$target/.")" # With a trailing slash, a link would look like a folder.
  elif [ -e "$1" ]; then
    case $(stat -c '%u %A' "$1") in
      '0 '?????-??-?) ;;
      *) fail "A user other than root can change $1. Check its content, then run: chown root $1 && chmod go-w $1" ;;
    esac
  fi
)

# Root never opens a file of another user, because that user could replace it with a link.
as_user() {
  if [ "$user" = root ]; then "$@"; else su -s /bin/sh -c 'exec "$@"' -- "$user" sh "$@"; fi
}

# Usage: read_file FILE. Prints nothing if the file does not exist.
read_file() {
  [ "$user" != root ] || require_root_path "$1" || exit
  as_user sh -c '[ ! -e "$1" ] || { [ -f "$1" ] && cat "$1"; }' sh "$1" </dev/null ||
    fail "The user $user cannot read $1. Make it a regular file of that user."
}

# Usage: write_file FILE MODE TEXT. Keeps links, and replaces the file only after the whole text is on the disk.
write_file() {
  [ "$user" != root ] || require_root_path "$1" || exit
  printf '%s\n' "$3" | as_user sh -ec '
    umask 077
    mkdir -p "${1%/*}"
    file=$(readlink -f "$1")
    new=$(mktemp "$file.XXXXXX")
    trap "rm -f \"\$new\"" EXIT
    cat >"$new"
    [ "$(sha256sum <"$new")" = "$3" ]
    chmod "$2" "$new" 2>/dev/null || true # FAT has no modes.
    sync "$new"
    mv -f "$new" "$file"' sh "$1" "$2" "$(printf '%s\n' "$3" | sha256sum)" ||
    fail "The user $user cannot write $1. Check its owner, and that the disk is neither full nor read-only."
}

# Reads the settings for $user. Dropbear has none. OpenSSH prints their names in lower or mixed case.
read_sshd_settings() {
  sshd_settings=''
  if ! has sshd && has dropbear; then return; fi
  has sshd || fail 'The program sshd was not found, so its settings cannot be checked. Link it into /usr/sbin.'
  sshd_settings=$(sshd -T -C "user=$user,host=,addr=" | awk '{ $1 = tolower($1); print }')
  [ -n "$(sshd_setting port)" ] || fail 'The command "sshd -T" printed no settings, so they cannot be checked.'
}

sshd_setting() { printf '%s\n' "$sshd_settings" | sed -n "s/^$1 //p"; }

# Usage: matches_any PATTERNS NAMES
matches_any() (
  set -f
  for pattern in $1; do
    # shellcheck disable=SC2254 # sshd also treats these as patterns.
    for name in $2; do case $name in $pattern) exit 0 ;; esac; done
  done
  exit 1
)

# Prints why sshd rejects $user, or nothing.
login_problem() {
  groups=$(id -Gn "$user" 2>/dev/null || echo "$user")
  users=$(sshd_setting allowusers | sed 's/@[^ ]*//g') allowed_groups=$(sshd_setting allowgroups)
  if ! matches_any "${users:-*}" "$user"; then
    echo "Add $user to AllowUsers."
  elif ! matches_any "${allowed_groups:-*}" "$groups"; then
    echo "Add $user to a group in AllowGroups."
  elif matches_any "$(sshd_setting denyusers)" "$user" || matches_any "$(sshd_setting denygroups)" "$groups"; then
    echo "Remove $user from DenyUsers and DenyGroups."
  elif [ "$user" = root ] && [ "$(sshd_setting permitrootlogin)" = no ]; then
    echo 'Set PermitRootLogin to prohibit-password.'
  fi
}

can_have_user() {
  [ -z "$is_appliance$(login_problem)" ] && has sudo && { has useradd || id "$user" >/dev/null 2>&1; }
}

# Usage: select_key KEY USER [or-root]. Sets the key and the user for the next calls, and creates the user.
select_key() {
  key=$1 user=$2 step="set up the user $2"
  key_data=$(echo "$key" | cut -d ' ' -f 2)
  case $user in -* | *[!A-Za-z0-9._@-]*) fail 'The name has unusual characters. Choose another user.' ;; esac
  read_sshd_settings
  if [ $# = 3 ] && ! can_have_user && [ -z "$(user=root && read_sshd_settings && login_problem)" ]; then
    # init must not find the key on an account that disappears later.
    if [ -n "$is_appliance" ] && id "$user" >/dev/null 2>&1; then write_key ''; fi
    echo "This machine cannot use the user $user, so its key is restricted for root instead."
    echo '  init changes the user in the slot when it tries the keys. If init has already ended, run it again.'
    user=root
  fi
  if ! id "$user" >/dev/null 2>&1; then
    if [ -n "$is_appliance" ] || ! has useradd; then fail "Create $user manually, or let the slot use root."; fi
    useradd --system --create-home --shell /bin/sh --password '*' "$user"
  fi
  read_sshd_settings # The user or its groups may have changed.
  problem=$(login_problem)
  [ -z "$problem" ] || fail "The settings of sshd do not let $user log in. $problem"
  case $(sshd_setting forcecommand) in
    '' | none) ;;
    *) fail "sshd has a ForceCommand for $user, which would replace the key's restriction. Limit it to other users." ;;
  esac
  case $(sshd_setting authorizedkeysfile) in
    '' | .ssh/authorized_keys | '.ssh/authorized_keys '* | %h/.ssh/authorized_keys | '%h/.ssh/authorized_keys '*) ;;
    *) fail "sshd reads the keys of $user from another file. Put .ssh/authorized_keys first in AuthorizedKeysFile." ;;
  esac
  sudo='sudo -n '
  [ "$user" != root ] || sudo=''
}

ssh_folder() { eval "echo ~$user/.ssh"; }

# Usage: write_key LINE [REFUSAL]. Replaces the line that any version of init has written for the key, and no other.
write_key() {
  keys=$(ssh_folder)/authorized_keys
  old=$(read_file "$keys")
  own="^restrict,command=.*${2:-} >&2; exit 126'\" [a-z0-9@.-]+ "
  new=$(printf '%s' "$old" | line=$1 own=$own data=$key_data awk '
    /^[ \t]*#/ || !index($0, ENVIRON["data"]) { print; next }
    $0 !~ ENVIRON["own"] { exit 1 }
    !found++ { print ENVIRON["line"] }
    END { if (!found && ENVIRON["line"] != "") print ENVIRON["line"] }') ||
    fail "$keys has another line for this key, which sshd could use instead. Remove that line, or use another key."
  [ "$new" = "$old" ] || write_file "$keys" 600 "$new"
}

# Usage: authorize DISPATCH REFUSAL. The key runs only the shell code DISPATCH, and refuses if that returns.
authorize() {
  step="restrict the key of $user"
  [ "$user" != root ] || require_root_path "$(ssh_folder)/authorized_keys"
  if [ "$user" = root ] && [ -L "$(ssh_folder)/authorized_keys" ]; then
    # The hosts of a Proxmox cluster share this file, so each host that accepts the key has a file with its name.
    marker=homelab-autoscaler-$(echo "$key_data" | sha256sum | cut -c 1-16)
    write_file "$(ssh_folder)/$marker-$(uname -n)" 600 "$key"
    set -- "[ -e .ssh/$marker-\$(uname -n) ] || { echo $LACKS_COMMAND >&2; exit 126; }; $1" "$2"
    echo 'Other hosts may share the keys of root. This key works only on the hosts where you have run this script.'
  fi
  write_key "restrict,command=\"sh -c '$1; echo $2 >&2; exit 126'\" $key" "$2"
}

# Usage: branch REQUEST COMMAND. Prints a branch of `case` that runs COMMAND for exactly that request.
branch() { printf '%s) exec %s;; ' "$(echo "$1" | sed 's/ *$//; s/ /\\ /g')" "$2"; }

# Usage: allow_sudo FILE PROGRAM ARGUMENTS... Each of ARGUMENTS is for one permitted call.
allow_sudo() {
  [ "$user" != root ] || return 0
  step="write the sudo rule of $user" file=/etc/sudoers.d/$1
  has sudo || fail "The user $user needs sudo. Install sudo, or let the slot use root."
  program=$(command -v "$2") || fail "This machine has no $2. Change the slot's command."
  shift 2
  # A rule without arguments would allow all arguments.
  rules=$(for arguments; do echo "$user ALL=(root) NOPASSWD: $program ${arguments:-\"\"}"; done)
  (user=root && write_file "$file" 440 "$rules")
  # shellcheck disable=SC2086 # These are separate words.
  sudo -u "$user" sudo -n -l "$program" $1 >/dev/null ||
    fail "sudo ignores $file. Add its rules in this system's settings, or let the slot use root."
}

# Usage: allow_power_off GUARD OVERRIDE... GUARD exits if a program inhibits the shutdown.
# Each OVERRIDE has arguments of systemctl that skip this. A system with its own command runs that instead.
allow_power_off() {
  guard=$1 branches=''
  shift
  for override; do
    branches=$branches$(branch "${sudo}systemctl $override" "$sudo${power_off:-systemctl $override}")
  done
  case $power_off in
    '') allow_sudo homelab-autoscaler systemctl poweroff "$@" ;;
    *) allow_sudo homelab-autoscaler "${power_off%% *}" "$(echo "$power_off" | cut -s -d ' ' -f 2-)" ;;
  esac
  # The pattern matches the operator's default command. A login test or another slot's command must not power off.
  branches="$branches*set?--?systemctl?poweroff*) $guard; exec $sudo${power_off:-systemctl poweroff};;"
  authorize "case \$SSH_ORIGINAL_COMMAND in $branches esac" 'This key can only power off.'
}

# Usage: allow_commands COMMAND... They may have escapes such as \n. The key compares checksums, which are kept in a
# file, because sshd uses one line per key and a host can serve many slots.
allow_commands() {
  step="allow the commands of $user" file=$(ssh_folder)/homelab-autoscaler-commands
  old=$(read_file "$file")
  new=$(for command; do printf %b "$command" | sha256sum; done)
  write_file "$file" 644 "$(printf '%s\n' "$old" "$new" | awk 'NF && !seen[$0]++')"
  is_allowed='printf %s \"$SSH_ORIGINAL_COMMAND\" | sha256sum | grep -qsxFf - .ssh/homelab-autoscaler-commands'
  authorize "$is_allowed"' && exec $SHELL -c \"$SSH_ORIGINAL_COMMAND\"' "$LACKS_COMMAND"
}

# Records that the key now refuses other commands. Without a fresh record, init only tries the login.
write_receipt() {
  forced=$(grep -Rhis '^[[:space:]]*ForceCommand' /etc/ssh /usr/etc/ssh | grep -v internal-sftp || true)
  if [ -n "$sshd_settings" ] && [ -z "$forced" ]; then
    (text="$user $key $(date +%s)" user=root && write_file "$RECEIPT" 644 "$text")
  fi
}

# Installs the compressed script from standard input.
install_check() {
  step='install the activity check' user=root
  text=$(base64 -d | gzip -d) || fail 'The pasted text is damaged. Copy it again.'
  settings=${folder:-/etc/homelab-autoscaler} script=${folder:-${CHECK%/*}}/${CHECK##*/}
  require_root_path "$settings/activity.d"
  require_root_path "$script"
  mkdir -p "$settings/activity.d" "${script%/*}"
  # Earlier versions kept the settings in /etc on every system.
  for file in /etc/homelab-autoscaler/activity.conf /etc/homelab-autoscaler/activity.d/*; do
    if [ -n "$folder" ] && [ ! -e "$script" ] && [ -e "$file" ]; then
      require_root_path "$file"
      require_root_path "$folder/${file#/etc/*/}"
      cp "$file" "$folder/${file#/etc/*/}"
    fi
  done
  write_file "$script" 755 "$text"
  [ -z "$folder" ] || echo "The activity check and its settings are in $folder."
}

# Usage: allow_check ARGUMENTS... Each of ARGUMENTS is for one permitted call.
allow_check() {
  run="/bin/sh $script"
  if [ "$user" != root ] && [ -z "$folder" ] && [ -x "$script" ]; then
    run=$script
    allow_sudo homelab-check "$script" "$@"
  else
    (for arguments; do set -- "$@" "$script $arguments" && shift; done && allow_sudo homelab-check /bin/sh "$@")
  fi
  branches="restricted-key) cat $RECEIPT && exec date +%s;; "
  for arguments; do branches=$branches$(branch "$sudo$CHECK $arguments" "$sudo$run $arguments"); done
  authorize "case \$SSH_ORIGINAL_COMMAND in $branches esac" "$LACKS_COMMAND"
}

show_counters() {
  sh "$script" --measure </dev/null || echo "Warning: Cannot measure the machine's load. Try: sh $script --measure"
}

# Fails if the machine would boot without SSH or without its shares.
require_autostart() {
  step='confirm that SSH and the shares start at boot' manual=''
  if has midclt; then
    for service in ssh:SSH cifs:SMB nfs:NFS iscsitarget:iSCSI; do
      entry=$(midclt call service.query "[[\"service\", \"=\", \"${service%:*}\"]]" </dev/null | tr -d ' \n')
      case $entry in
        *'"enable":true'*) ;;
        *'"state":"RUNNING"'*) manual="${manual:+$manual, }${service#*:}" ;;
        *'"enable":false'*) ;;
        *) fail "TrueNAS did not report whether ${service#*:} starts at boot. Try: midclt call service.query" ;;
      esac
    done
    [ -z "$manual" ] || fail "Under System > Services, turn on Start Automatically for $manual."
  elif [ -e /etc/unraid-version ] && ! grep -Eqs '^startArray="?yes' /boot/config/disk.cfg; then
    fail 'The array does not start at boot. Under Settings > Disk Settings, set "Enable auto start" to Yes.'
  fi
}

enable_wake_on_lan() {
  step='enable Wake-on-LAN' enabled=''
  if [ -n "$wake_on_lan_setting" ]; then
    echo "Warning: This script cannot enable Wake-on-LAN on this system. Before the power test, $wake_on_lan_setting."
    return
  fi
  ! has omv-salt || echo 'Also enable Wake-on-LAN in OpenMediaVault, under Network > Interfaces.'
  has ethtool || fail 'Install ethtool.'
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
  advice='Enable Wake-on-LAN and disable ErP or deep sleep in the firmware settings.'
  for card in /sys/class/net/*; do
    card=${card##*/}
    if ethtool -s "$card" wol g 2>/dev/null && ethtool "$card" | grep -q '^[[:space:]]*Wake-on: .*g'; then
      systemctl --quiet enable "wake-on-lan@$card"
      enabled=yes
    elif ethtool "$card" 2>/dev/null | grep -q 'Supports Wake-on: .*g'; then
      echo "Warning: $card rejected the setting, so it cannot wake the machine. $advice"
    fi
  done
  [ -n "$enabled" ] || fail "No network card accepts Wake-on-LAN. $advice"
}
