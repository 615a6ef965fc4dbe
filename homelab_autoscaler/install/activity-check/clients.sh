# The ignored clients. The operator stops its apps there once nothing else uses this machine, and then asks again.

MAX_TRICKLE=10000 # Bytes per second that an ignored client may read and write, for example for a log.
MAX_CHATTER=100   # Bytes per second of an idle NFS mount.

# Reads lines such as "ignore-client 192.0.2.1", and prints the addresses.
read_ignored_clients() {
  [ -t 0 ] || timeout 2 head -c 65536 | awk '$1 == "ignore-client" && $2 ~ /^[0-9a-fA-F.:]+$/ { printf "%s ", $2 }'
}

# Replaces the ADDRESS:PORT at the start of each line with "ignored" or "other".
# It compares addresses as /proc/net/tcp6 shows them on a little-endian CPU.
classify_clients() {
  awk -v ignored="$IGNORED_CLIENTS" '
    function to_hex(address,  part, count, i, digits, text) {
      gsub(/\[|\]|%.*/, "", address)
      address = toupper(address)
      if (address !~ /[.:]/) return length(address) == 8 ? "0000000000000000FFFF0000" address : address
      sub(/^::FFFF:/, "", address)
      if (split(address, part, ".") == 4) {
        return sprintf("0000000000000000FFFF0000%02X%02X%02X%02X", part[4], part[3], part[2], part[1])
      }
      while (address ~ /::/ && split(address, part, ":") < 8) sub(/::/, ":::", address)
      count = split(address, part, ":")
      for (i = 1; i <= count; i++) digits = digits substr("0000" part[i], length(part[i]) + 1)
      for (i = 0; i < 16; i++) text = text substr(digits, (i + 3 - i % 4 * 2) * 2 + 1, 2)
      return text
    }
    BEGIN { for (count = split(ignored, list); count > 0; count--) is_ignored[to_hex(list[count])] = 1 }
    {
      sub(/:[^:]*$/, "", $1)
      $1 = to_hex($1) in is_ignored ? "ignored" : "other"
      print
    }'
}

# Usage: list_clients PORT... Prints "ignored" or "other" for each established TCP connection to these ports.
list_clients() {
  cat /proc/net/tcp /proc/net/tcp6 | awk -v ports="$(printf '%04X ' "$@")" '
    $4 == "01" && index(ports, substr($2, index($2, ":") + 1)) { print $3 }' | classify_clients
}

# Usage: has_only_ignored_clients PORT...
has_only_ignored_clients() { [ "$(list_clients "$@" | sort -u)" = ignored ]; }

# Usage: serves_ignored_client PID. This also works for a process in a container.
serves_ignored_client() {
  [ -n "$IGNORED_CLIENTS" ] || return 1
  cat "/proc/$1/net/tcp" "/proc/$1/net/tcp6" | awk -v files="$(stat -c %N "/proc/$1/fd/"* | tr '\n' ' ')" '
    $4 == "01" && index(files, "socket:[" $10 "]") { print $3 }' | classify_clients | grep -q ignored
}
