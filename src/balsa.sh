#!/bin/sh
# Starts `balsa` with the Bun that npm installed beside this package, whatever is on the PATH.
# `exec` leaves one process: signals reach the node itself, and nothing is left when it ends.

# The command of `lock` and `elect` gets the caller's environment and limit of open files, which
# the shell, this script and Bun change. program/inheritance.ts reads these variables.
caller_environment() {
  if [ -r /proc/$$/environ ]; then cat /proc/$$/environ; else env -0; fi
  # An empty entry, so that an empty environment is saved too.
  printf '\000'
}
save_environment() {
  # The size of one variable is limited.
  set -- $(caller_environment 2>/dev/null | base64 | tr -d '\n' | fold -w 65536)
  part=0
  for text; do
    export "CALLER_OF_BALSA_ENVIRONMENT_$part=$text"
    part=$((part + 1))
  done
  export CALLER_OF_BALSA_OPEN_FILES="$(ulimit -Sn)"
}
case " $* " in
  *" lock "* | *" elect "*) save_environment ;;
esac

# Settings of the runtime in the environment or the current folder belong to other programs.
unset NODE_OPTIONS $(env | LC_ALL=C sed -n '/^BUN_RUNTIME_TRANSPILER_CACHE_PATH=/d
  s/^\(BUN_[A-Za-z0-9_]*\)=.*/\1/p')

self=$0
while [ -L "$self" ]; do
  link=$(readlink "$self")
  case $link in
    /*) self=$link ;;
    *) self=$(dirname "$self")/$link ;;
  esac
done
source=$(CDPATH= cd "$(dirname "$self")" && pwd -P) || exit 1
set -- --no-env-file --config=/dev/null \
  --tsconfig-override="$source/program/runtime-tsconfig.json" "$source/balsa.ts" "$@"

case $(uname -s)-$(uname -m) in
  Darwin-arm64) platform=darwin-aarch64 ;;
  Darwin-*) platform=darwin-x64 ;;
  *-aarch64 | *-arm64) platform=linux-aarch64 ;;
  *) platform=linux-x64 ;;
esac
for loader in /lib/ld-musl-*; do
  [ -e "$loader" ] && platform=$platform-musl
done

# Bun's own install script moves the program from the platform's package into `bun`. Without that
# script, as with `--ignore-scripts`, it is still where it was.
folder=$source
while [ "$folder" != / ]; do
  folder=$(dirname "$folder")
  modules=$folder/node_modules
  for bun in "$modules/@oven/bun-$platform/bin/bun" "$modules/bun/bin/bun.exe"; do
    [ -x "$bun" ] && exec "$bun" "$@"
  done
done
bun=$(command -v bun) && exec "$bun" "$@"
echo "balsa: Bun is missing: install this package with npm, which brings it" >&2
exit 1
