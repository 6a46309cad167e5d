#!/usr/bin/env bash
# `trial.sh start [FLAGS]` keeps a lab up. `trial.sh [SCRIPT]` waits for this checkout's lab, and runs a shell on its workstation.
set -euo pipefail
lab="$(dirname "$(realpath "${BASH_SOURCE[0]}")")/lab"
if [ "${1:-}" = start ]; then exec "$lab/workstation.sh" node "$lab/trial.ts" "${@:2}"; fi

until pid=$(pgrep --newest --full "^node $lab/trial.ts") && [ -s "/proc/$pid/root/run/lab/env" ]; do
  [ "$SECONDS" -lt 300 ] || { echo "no lab is up; run $0 start" >&2 && exit 1; }
  sleep 0.5
done
mapfile -d '' variables <"/proc/$pid/root/run/lab/env"
exec nsenter --target "$pid" --net --mount --uts --ipc --pid env -i -C /run/lab/home "${variables[@]}" bash ${1:+-c "$*"}
