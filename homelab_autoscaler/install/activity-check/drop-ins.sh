# Checks that the user has added.

check_drop_in() {
  [ -f "$1" ]
  unsafe=$(list_unsafe_paths "$1")
  if [ -n "$unsafe" ]; then
    echo "$unsafe" |
      sed "s/.*/unknown: other users can change &, so a drop-in was not run. Run chown root and chmod go-w on it/"
    return
  fi
  # Some appliances keep their settings on a file system that cannot have executable files.
  interpreter=$(sed -n "s/^$(printf '\357\273\277')//; s/^#!//p; q" "$1") # The file may have a byte order mark.
  case $interpreter in *"$(printf '\r')")
    # A shell would take each carriage return for part of a word, and the script could then miss what it looks for.
    echo "unknown: $1 has Windows line endings (CRLF). Save it with Unix line endings (LF)"
    return
    ;;
  esac
  answer=$({ $interpreter "$@" || echo failed; } | head -c 1000)
  case $answer in
    idle) ;;
    'in use: '[![:cntrl:]]* | 'guest: '[![:cntrl:]]* | 'unknown: '[![:cntrl:]]*)
      printf '%s\n' "${answer#in use: }" | head -n 1
      ;;
    *) return 1 ;;
  esac
}

# Prints each file or folder on the way to $1 that a user other than root can change.
list_unsafe_paths() (
  path=$1
  while [ "$path" != / ]; do
    parent=$(dirname "$path")
    if [ -L "$path" ]; then
      target=$(readlink "$path")
      case $target in /*) ;; *) target=${parent%/}/$target ;; esac
      list_unsafe_paths "$(dirname "$target/.")" # With a trailing slash, a link would look like a folder.
    else
      find "$path" -prune \( ! -user 0 -o -perm -020 -o -perm -002 \) -print || echo "$path"
    fi
    path=$parent
  done
)
