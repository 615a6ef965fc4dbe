# The load of this machine, and the counters that each check saves for the next one.

# No list of programs is complete, so also measure the load.
check_counters() {
  [ -n "$use_counters" ] || return 0
  first=$(read_counters)
  echo "$first" >>"$sample_file"
  average=$(compare_counters "$baseline" "$first")
  [ -n "$average" ] || echo "measuring: the counters need a sample that is $MIN_WINDOW to $MAX_WINDOW seconds old"
  if echo "$average" | sed -n 's/^high //p' | grep .; then return; fi
  # A stream that has just begun hardly raises the average, so also watch the network for one second. If it is busy,
  # watch for three more seconds, so that a small burst does not count.
  for seconds in 1 3; do
    sleep $seconds
    current=$(compare_counters "$first" "$(read_counters)")
    [ -n "$current" ] || echo 'measuring: a counter has just been reset'
    current=$(echo "$current" | sed -n 's/^high \(the network\)/\1/p')
    [ -n "$current" ] || return 0
  done
  echo "$current"
}

# Prints "NAME VALUE" for each counter: bytes, or hundredths of a second of CPU time. See proc(5). "time" is the seconds
# since boot. "awake" is the nanoseconds since boot without suspends, which a container may not be allowed to read.
# Only hardware has a device link in /sys. A bridge or a RAID array would count the same bytes again.
read_counters() {
  sed -n '/^now at/ { s/now at/awake/p; q; }' /proc/timer_list || true
  awk -v devices="$(echo /sys/class/net/*/device /sys/block/*/device)" '
    function has_device(name) { return index(devices, "/" name "/device") }
    BEGIN { has_no_card = has_device("net/*") }  # The pattern matched nothing, as in a container.
    FILENAME ~ /uptime/ { print "time", $1 }
    FILENAME ~ /net/ && sub(/:/, " ") && (has_device("net/" $1) || has_no_card && $1 != "lo") {
      print "received:" $1, $2 "\nsent:" $1, $10
    }
    FILENAME ~ /diskstats/ && has_device("block/" $3) { printf "disk:%s %.0f\n", $3, ($6 + $10) * 512 }
    $1 == "cpu" { printf "cpu: %.0f\n", $2 + $3 + $4 + $7 + $8 }
    $1 ~ /^(Dirty|Writeback):$/ { unwritten += $2 * 1024 }
    END { printf "unwritten %.0f\n", unwritten }' /proc/uptime /proc/net/dev /proc/diskstats /proc/stat /proc/meminfo
}

# Usage: compare_counters OLD NEW. Prints "high TEXT" or "low TEXT" for each of the LIMITS.
# Prints nothing if OLD is empty, if the machine was suspended since, or if a counter has wrapped or disappeared.
compare_counters() {
  printf '%s\n' "$1" NEW "$2" | awk -v limits="$LIMITS" '
    function report(key, rate, text) {
      printf "%s " text " (activity.conf: %s %s)\n", (rate > limit[key] ? "high" : "low"), rate, key, limit[key]
    }
    $1 == "NEW" { is_new = 1; next }
    is_new { new[$1] = $2; next }
    { old[$1] = $2 }
    END {
      for (n = split(limits, words); i < n; i += 2) limit[words[i + 1]] = words[i + 2] + 0
      if (!("unwritten" in old) || !("unwritten" in new)) exit
      seconds = new["time"] - old["time"]
      if (seconds <= 0 || new["awake"] && seconds - (new["awake"] - old["awake"]) / 1e9 > 5) exit
      if (seconds < 3) seconds = 1  # A slow machine stretches the one-second sample, which would lower its rate.
      for (name in old) if (name ~ /:/ && (!(name in new) || new[name] + 0 < old[name] + 0)) exit
      for (name in new) if (split(name, part, ":") == 2) {
        change = new[name] - old[name]
        if (part[1] != "disk") total[part[1]] += change
        else if (change >= total["disk"] + 0) { total["disk"] = change; disk = part[2] }
      }
      flushed = old["unwritten"] - new["unwritten"]  # Data that waited in the page cache belongs to earlier work.
      if (flushed > 0) total["disk"] = total["disk"] > flushed ? total["disk"] - flushed : 0
      report("max-sent", total["sent"] / seconds / 1000, "the network sends %.1f kB/s")
      report("max-received", total["received"] / seconds / 1000, "the network receives %.1f kB/s")
      if (disk) report("max-disk", total["disk"] / seconds / 1000, "disk " disk " reads and writes %.0f kB/s")
      report("max-cpu", total["cpu"] / seconds, "the CPU load is %.0f%% of a core")
    }'
}

print_load() {
  echo 'Measuring the load for five seconds. A load above its limit keeps the machine on.'
  first=$(read_counters)
  sleep 5
  compare_counters "$first" "$(read_counters)" | while read -r level text; do
    echo "  $text"
    [ "$level" = low ] || echo "Warning: With this load, the machine stays on. If it is idle, raise the limit in $CONFIG."
  done
}

# Each check saves its counters in a file that is named after the uptime. This function sets `sample_file`, and sets
# `baseline` to the content of the newest file that is at least MIN_WINDOW seconds old, or to "".
open_samples() {
  sample_folder=$SAMPLES/$(cat /proc/sys/kernel/random/boot_id)${use_counters:+-counters}
  now=$(cut -d . -f 1 /proc/uptime)
  sample_file=$sample_folder/$now baseline=''
  (umask 077 && mkdir -p "$sample_folder" && : >>"$sample_file") || echo "unknown: cannot write to $SAMPLES. Check /run"
  for time in $(cd "$sample_folder" && printf '%s\n' * | sort -rn); do
    if [ -n "$baseline" ] || { [ -n "$use_counters" ] && [ $((now - time)) -gt $MAX_WINDOW ]; }; then
      rm -f "$sample_folder/$time"
    elif [ $((now - time)) -ge $MIN_WINDOW ]; then
      baseline=$(cat "$sample_folder/$time") baseline_age=$((now - time))
    fi
  done
}

# Usage: rate_of NAME VALUE. Saves a counter, and prints its increase per second since the baseline, or 0 without one.
rate_of() {
  [ -z "$ignore_traffic" ] || { echo 0 && return; }
  echo "rate-$1 $2" | tr : - >>"$sample_file"
  echo "$baseline" | awk -v name="$(echo "rate-$1" | tr : -)" -v new="$2" -v seconds="${baseline:+$baseline_age}" '
    $1 == name { old = $2 }
    END { printf "%.0f\n", seconds ? (new - old) / seconds : 0 }'
}

# Usage: has_changed NAME VALUE. Compares the value with the baseline. Without a baseline, it assumes a change.
# With --counters it does not, because the answer is "measuring" then.
has_changed() {
  [ -z "$ignore_traffic" ] || return 1
  line=$(echo "$1 $2" | tr '\n' ' ')
  echo "$line" >>"$sample_file"
  [ -n "$baseline" ] || [ -z "$use_counters" ] || return 1
  ! echo "$baseline" | grep -qxF "$line"
}
