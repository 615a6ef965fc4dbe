# Functions for awk that convert a schedule to five cron fields. They return "" if the schedule is invalid.
# A set of numbers is a sorted list such as ",1,2,3,".

# shellcheck disable=SC2016 # This is awk.
SCHEDULE_FUNCTIONS='
function range(first, last,  set) {
  for (set = ","; first <= last; first++) set = set first ","
  return set
}
function has(set, number) { return index(set, "," number ",") }
function size(set) { return gsub(/,/, ",", set) - 1 }
function intersect(a, b,  list, count, i, set) {
  count = split(a, list, ",")
  for (i = 2; i < count; i++) if (has(b, list[i])) set = set list[i] ","
  return "," set
}
function to_number(word, low, names,  position) {
  if (word ~ /^[0-9]+$/) return word + 0
  position = word ~ /^[a-z][a-z][a-z]+$/ ? index(names, substr(word, 1, 3)) : 0
  return position ? low + (position - 1) / 4 : -1
}
function to_set(field, low, high, names,  items, count, step, ends, first, last, i, found, set) {
  gsub(/\.\./, "-", field)
  for (count = split(tolower(field), items, ","); count > 0; count--) {
    if (items[count] !~ /^(\*|[0-9a-z]+(-[0-9a-z]+)?)(\/0*[1-9][0-9]*)?$/) return ""
    step = split(items[count], ends, "/") == 2 ? ends[2] + 0 : 0
    sub(/\/.*/, "", items[count])
    if (items[count] == "*") items[count] = low "-" high
    if (split(items[count], ends, "-") == 1) ends[2] = step ? high : ends[1]
    first = to_number(ends[1], low, names)
    last = to_number(ends[2], low, names)
    if (first < low || first > high || last < low || last > high) return ""
    if (last < first) last += high - low + 1  # Such as fri-mon.
    for (i = first; i <= last; i += step ? step : 1) found[low + (i - low) % (high - low + 1)] = 1
  }
  for (i = low; i <= high; i++) if (i in found) set = set i ","
  return set == "" ? "" : "," set
}
function to_months(field) { return to_set(field, 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec") }
function to_weekdays(field,  set) {
  set = to_set(field, 0, 7, "sun mon tue wed thu fri sat")
  if (sub(/,7,$/, ",", set) && !has(set, 0)) set = ",0" set
  return set
}
function to_field(set, low, high,  list, count, first, last, text) {
  if (set == range(low, high)) return "*"
  count = split(set, list, ",")
  for (first = 2; first < count; first = last + 1) {
    for (last = first; last + 1 < count && list[last + 1] == list[last] + 1; ) last++
    text = text "," list[first] (last > first ? "-" list[last] : "")
  }
  return substr(text, 2)
}
function to_time_field(field, high,  set) {
  set = to_set(field, 0, high)
  return size(set) > 1 && field ~ /^\*\/[0-9]+$/ ? field : to_field(set, 0, high)
}
function join_fields(minute, hour, day_field, months, weekday_field) {
  minute = to_time_field(minute, 59)
  hour = to_time_field(hour, 23)
  months = to_field(to_months(months), 1, 12)
  if (minute == "" || hour == "" || day_field == "" || months == "" || weekday_field == "") return ""
  return minute " " hour " " day_field " " months " " weekday_field
}
# For example, the set ",0," and the suffixes "#1 L" give "0#1,0L".
function in_weeks(weekdays, suffixes,  list, count, i, day, text) {
  count = split(suffixes, list, " ")
  for (day = 0; day < 7; day++) for (i = 1; i <= count; i++) if (has(weekdays, day)) text = text "," day list[i]
  return substr(text, 2)
}
# Both `days` and `weekdays` must match. `days` can also be "last day" or "last week".
# If cron cannot express that, the result has more dates.
function on_dates(minute, hour, days, months, weekdays,  week, part, weeks, covered) {
  if (days == "last day") return join_fields(minute, hour, "L", months, "*")
  if (days == "last week") return join_fields(minute, hour, "*", months, in_weeks(weekdays, "L"))
  if (size(days) < 1 || size(weekdays) < 1) return ""
  if (size(weekdays) == 7) return join_fields(minute, hour, to_field(days, 1, 31), months, "*")
  for (week = 1; week <= 5; week++) {
    part = size(intersect(days, range(week * 7 - 6, week * 7)))
    if (part) weeks = weeks " #" week
    if (part) covered += week < 5 ? 7 : 3
  }
  if (covered == 31) return join_fields(minute, hour, "*", months, to_field(weekdays, 0, 6))
  if (size(days) < covered * size(weekdays) / 7) return join_fields(minute, hour, to_field(days, 1, 31), months, "*")
  return join_fields(minute, hour, "*", months, in_weeks(weekdays, weeks))
}

# Cron cannot express "the second Sunday", so commands begin with a test such as `[ $(date +\%w) -eq 0 ] &&`.
# This sets tested_days and tested_weekdays. It returns 0 if a part of the command may run whatever the date is.
function read_date_tests(command,  test, word, count, shift) {
  tested_days = range(1, 31)
  tested_weekdays = range(0, 6)
  sub(/( *; *fi)?( *\|\| *(:|true))? *$/, "", command)
  while (match(command, /^(if +)?(\[\[? [^]]* \]\]?|test [^&;|]*) *(&&|; *then) */)) {
    test = substr(command, 1, RLENGTH)
    command = substr(command, RLENGTH + 1)
    gsub(/^(if +)?(\[\[?|test)|\]* *(&&|; *then) *$|[\\"\047`$()]|(\/usr)?\/bin\//, "", test)
    count = split(test, word, " ")
    if (word[1] != "date" || count != (word[3] == "-d" ? 6 : 4)) continue
    shift = count == 6 ? word[4] : ""
    sub(/^\+%[-_]?/, "", word[2])
    if (word[2] ~ /^[wuaA]$/ && shift == "" && word[3] ~ /^(-eq|==?)$/) tested_weekdays = to_weekdays(word[4])
    if (word[2] !~ /^[de]$/) continue
    test = word[count - 1] " " (word[count] + 0)
    if (shift ~ /^(\+1day|tomorrow)$/ && test ~ /^(-eq|==?) 1$/) tested_days = "last day"
    if (shift == "+7days" && test == "-le 7") tested_days = "last week"
    if (shift ~ /^(-(7|14|21)days)?$/ && test == "-le 7") tested_days = range(1 - shift, 7 - shift)
  }
  return command !~ /;|\|\|/
}
# See crontab(5). With `is_dcron`, as on Unraid, "2 * sun" is the second Sunday of each month.
function from_cron(text, command, is_dcron,  field, days, weekdays, week, weeks) {
  if (text == "@hourly") text = "0 * * * *"
  if (text ~ /^@(daily|midnight)$/) text = "0 0 * * *"
  if (text == "@weekly") text = "0 0 * * 0"
  if (text == "@monthly") text = "0 0 1 * *"
  if (text ~ /^@(yearly|annually)$/) text = "0 0 1 1 *"
  if (split(text, field, " ") != 5) return ""
  days = to_set(field[3], 1, 31)
  weekdays = to_weekdays(field[5])
  if (days == "" || weekdays == "") return ""
  if (is_dcron && size(days) < 31 && size(weekdays) < 7) {
    for (week = 1; week <= 4; week++) if (has(days, week)) weeks = weeks " #" week
    if (size(intersect(days, range(5, 31)))) weeks = weeks " L"
    return join_fields(field[1], field[2], "*", field[4], in_weeks(weekdays, weeks))
  }
  if (!is_dcron && field[3] !~ /^\*/ && field[5] !~ /^\*/) {  # Either field may match.
    if (size(days) == 31 || size(weekdays) == 7) return join_fields(field[1], field[2], "*", field[4], "*")
    return join_fields(field[1], field[2], to_field(days, 1, 31), field[4], to_field(weekdays, 0, 6))
  }
  if (read_date_tests(command)) {
    days = tested_days ~ /last/ ? tested_days : intersect(days, tested_days)
    weekdays = intersect(weekdays, tested_weekdays)
  }
  return on_dates(field[1], field[2], days, field[4], weekdays)
}

# See "Calendar events" in systemd.time(7). Proxmox also accepts minutes without an hour.
# A time zone follows as a sixth field. Returns "never" if the event is not in `year` or the next one.
function from_calendar(text, year,  word, count, i, weekdays, date, time, zone, part, days, schedule) {
  if (text == "minutely") text = "*:*"
  if (text == "hourly") text = "*:0"
  sub(/^daily/, "0:0", text)
  sub(/^weekly/, "mon", text)
  sub(/^monthly/, "*-1", text)
  sub(/^quarterly/, "1/3-1", text)
  sub(/^semi-?annually/, "1,7-1", text)
  sub(/^(yearly|annually)/, "1-1", text)
  weekdays = "*"
  date = "*-*"
  time = "0:0"
  if (!(count = split(text, word, " "))) return ""
  for (i = 1; i <= count; i++) {
    if (word[i] ~ /^[A-Za-z]/ && i == 1) weekdays = word[i]
    else if (word[i] ~ /^[A-Z]/ && i == count) zone = " " word[i]
    else if (word[i] ~ /[-~]/) date = word[i]
    else time = word[i] ~ /:/ ? word[i] : "*:" word[i]
  }
  sub(/~/, "-~", date)
  if ((count = split(date, part, "-")) > 3) return ""
  if (count == 3 && part[1] ~ /^[0-9][0-9][0-9][0-9]$/ && part[1] != year && part[1] != year + 1) return "never"
  days = part[count] ~ /^~0?1$/ ? "last day" : part[count] ~ /^~0?7\/1$/ ? "last week" : to_set(part[count], 1, 31)
  split(time, word, ":")
  schedule = on_dates(word[2], word[1], days, part[count - 1], to_weekdays(weekdays))
  return schedule == "" ? "" : schedule zone
}
'
