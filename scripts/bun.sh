#!/bin/sh
# Runs the same Bun as `balsa`. The builds use this, because `--omit=dev` installs no `bun` command.
source=$(cd -P "${0%/*}/../src" >/dev/null && pwd -P) || exit 1
. "$source/exec-bun.sh"
