# The user's settings in CONFIG.

# Applies each setting. A line that is not understood ends the script, so that it cannot lead to "idle".
read_settings() {
  [ -e "$CONFIG" ] || return 0
  settings=$([ -f "$CONFIG" ] && [ -r "$CONFIG" ] && parse_settings) ||
    unknown "cannot read $CONFIG. Make it a plain file."
  while IFS='|' read -r key value line; do
    invalid="$CONFIG: cannot understand $line. Use"
    case $key in
      invalid) unknown "$invalid $value." ;;
      ignore-user)
        cut -d : -f 1 /etc/passwd | grep -qxFe "$value" || value=$value:$(lower_case "$value")
        ignored_users=$ignored_users$value:
        ;;
      ignore-program) ignored_programs=$ignored_programs$(lower_case "$value"): ;;
      ignore-task) ignored_tasks="$ignored_tasks $value" ;;
      ignore-check)
        [ -f "$DROP_INS/$value" ] || value=$(lower_case "$value")
        [ -f "$DROP_INS/$value" ] || echo "$CHECKS" | tr ' ' '\n' | grep -qxFe "$value" ||
          unknown "$invalid a drop-in's name or one of: $CHECKS."
        ignored_checks=$ignored_checks$value:
        [ "$value" != counters ] || use_counters=''
        ;;
      max-*) LIMITS="$LIMITS $key $value" ;;
    esac
  done <<END
$settings
END
}

lower_case() { printf '%s\n' "$1" | awk '{ print tolower($0) }'; }

# Prints "KEY|VALUE|LINE" for each value, or "invalid|FIX|LINE". LINE is the text and the number of the line.
# The deleted bytes are those that UTF-16 adds to ASCII text.
parse_settings() {
  tr -d '\000\376\377' <"$CONFIG" | awk '
    function trim(text) {
      sub(/^ +/, "", text)
      sub(/ +$/, "", text)
      return text
    }
    function report(key, value,  shown) {
      shown = substr(line, 1, 80)
      gsub(/[^ -~]/, "?", shown)
      print key "|" value "|\047" shown "\047 in line " number
    }
    function unquote(text) { return text ~ /^(".*"|\047.*\047)$/ ? substr(text, 2, length(text) - 2) : text }
    function read_names(key, text,  names, count, i, name) {
      if (text ~ /^("[^"]*"|\047[^\047]*\047)$/ && text ~ /,/) text = unquote(text)
      sub(/,$/, "", text)
      count = split(text, names, ",")
      if (!count) report("invalid", "a name after " key)
      for (i = 1; i <= count; i++) {
        name = trim(names[i])
        if (name ~ / / && name == unquote(name)) {
          report("invalid", "commas between names, quotes around a name with spaces, and a hash sign before a comment")
        }
        name = trim(unquote(name))
        if (key == "ignore-program") sub(/^\/.*\//, "", name)
        if (key == "ignore-task" && name !~ /^[A-Za-z0-9._*-]+$/) report("invalid", "names from the timetable")
        if (name == "" || name ~ /[]["\047`;=|<>{}?[:cntrl:]]/ || key != "ignore-task" && name ~ /[*]/) {
          report("invalid", "exact names without wildcards, separated by commas")
        }
        report(key, name)
      }
    }
    # Returns what to multiply by to get the unit of LIMITS, or 0. "kb" is left out, because it can mean bits or bytes.
    function factor_of(key, unit) {
      if (key == "max-cpu") return tolower(unit) ~ /^(%|percent)?$/
      if (unit == "") return 1
      if (unit ~ /^[kKM]bps$/ || tolower(unit) ~ /^[km]bits?(\/s)?$/) return unit ~ /^[kK]/ ? 1 / 8 : 1000 / 8
      sub(/(\/[sS]|ps)$/, "", unit)
      if (unit ~ /^[kK][iI]B?$/) return 1.024
      if (unit ~ /^M[iI]B?$/) return 1048.576
      return unit ~ /^[kK]B?$/ ? 1 : unit ~ /^MB?$/ ? 1000 : unit == "B" ? 0.001 : 0
    }
    function read_limit(key, text,  amount, limit) {
      text = unquote(text)
      if (text ~ /^0+[1-9]/) sub(/^0+/, "", text)  # BusyBox would read an octal number.
      amount = match(text, /^[0-9]+([.][0-9]+)?/) ? substr(text, 1, RLENGTH) : ""
      limit = amount * factor_of(key, trim(substr(text, length(amount) + 1)))
      # 1.000 means a thousand in many countries.
      if (limit >= 0.001 && amount !~ /^[1-9][0-9]*[.][0-9][0-9][0-9]$/) report(key, sprintf("%.3f", limit))
      else if (key == "max-cpu") report("invalid", "one number above 0, such as 50 percent")
      else report("invalid", "one number above 0, such as 30 or 30 kB/s or 1.5 MB/s")
    }
    function read_line(  text, key) {
      text = line
      sub(/ *#.*/, "", text)
      if (text == "" || text ~ /^(;|\/\/)/) return
      key = text
      sub(/[ =:].*/, "", key)
      text = substr(text, length(key) + 1)
      sub(/^ *[=:]? */, "", text)
      key = tolower(key)
      gsub(/_/, "-", key)
      sub(/s$/, "", key)
      if (key ~ /^ignore-(user|program|task|check)$/) read_names(key, text)
      else if (key ~ /^max-(sent|received|disk|cpu)$/) read_limit(key, text)
      else report("invalid", KEYS)
    }
    BEGIN {
      KEYS = "ignore-user, ignore-program, ignore-task, ignore-check, max-sent, max-received, max-disk or max-cpu"
    }
    {
      gsub("\357\273\277|\342\200\213", "")  # A byte order mark, or a zero-width space.
      gsub("\t|\302\240", " ")
      gsub("\342\200\234|\342\200\235|\342\200\236", "\"")  # Typographic quotes.
      gsub("\342\200\230|\342\200\231", "\047")
      sub(/\r+$/, "")
      count = split($0, lines, "\r")
      if (!count) number++
      for (part = 1; part <= count; part++) {
        number++
        line = trim(lines[part])
        read_line()
      }
    }'
}
