#!/bin/sh
# `npm start` runs all lines of the Procfile, and `npm run node -- 1` runs one of them.
# Usage: procfile.sh start [flags] | procfile.sh node <name> [flags]

names=$(sed -n 's/^ *\([A-Za-z0-9_-]\{1,\}\):.*/\1/p' Procfile) || exit 1

# Replaces this shell with the named line, followed by the other arguments.
exec_line() {
  line=$(sed -n "s/^ *$1://p" Procfile | tr -d '\r')
  shift
  exec sh -c "$line \"\$@\"" sh "$@"
}

case $npm_config_user_agent in
  bun/*) runner=bun ;;
  *) runner=npm ;;
esac

mode=$1
shift
if [ "$mode" = node ]; then
  for name in $names; do
    case $name in "$1" | "n$1") shift && exec_line "$name" "$@" ;; esac
  done
  echo "usage: $runner run node -- <name>, where the name is one of:" $names >&2
  exit 2
fi

# npm keeps the flags before `--` in variables. Of `--port 8085`, it passes on only the number.
kept= bare=
for name in tls data port; do
  eval "value=\$npm_config_$name"
  case " $*" in *" --$name"*) continue ;; esac
  case $name=$value in
    "$name=") ;;
    data=true | port=true) bare="$bare --$name" ;;
    tls=*) kept=" --tls" ;;
    *) kept="$kept --$name='$value'" ;;
  esac
done
if [ "$kept$bare" ]; then
  # With two such flags, the order of their values is unknown.
  [ "$bare" = " --data --port" ] && bare=" --data FOLDER --port PORT" && set --
  echo "npm passes on only the flags after --, so run: npm start --$kept$bare" "$@" >&2
  exit 2
fi

# `balsa dev` runs the default lines in one process.
default=$(printf 'n%s: exec src/balsa.sh dev run %s\n' 1 1 2 2 3 3)
[ "$(cat Procfile)" = "$default" ] && exec src/balsa.sh dev "$@"

# Unlike foreman, keep the other lines running when one exits.
pids=
trap 'kill $pids 2>/dev/null; interrupted=yes' INT TERM HUP
for name in $names; do
  exec_line "$name" "$@" &
  pids="$pids $!"
done
status=0
for pid in $pids; do
  # A signal interrupts `wait`.
  until interrupted= && wait "$pid"; do
    [ "$interrupted" ] || { status=1 && break; }
  done
  pids=${pids#" $pid"}
done
exit $status
