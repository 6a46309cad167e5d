#!/usr/bin/env bash
# Runs a command on the workstation: namespaces with a bridge for the test hosts and no route outside.
# The kernel removes every process, mount and link when this script ends, even by SIGKILL.
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
tools="${XDG_CACHE_HOME:-$HOME/.cache}/kimberlite-ci-tools"
export PATH="$PATH:/usr/sbin:/sbin:$tools/bin"
umask 022

unavailable() {
  echo "the test hosts need $1; see test/hosts/README.md" >&2
  case "${CI:-}" in '' | 0 | false) echo 'skipped' >&2 && exit 0 ;; *) exit 1 ;; esac
}
[ "$(id -u)" -eq 0 ] || unavailable root
for program in unshare nsenter setpriv ip ssh openssl mmdebstrap dnsmasq pebble certutil "${KIMBERLITE_WEED:-weed}"; do
  command -v "$program" >/dev/null || unavailable "$program"
done
unshare --net --mount true || unavailable 'the right to create namespaces'
cgroups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || unavailable 'cgroup v2'
image=$("$here/image.sh")

# Empty cgroups outlive their processes, so a process outside this session removes them when its input closes.
cgroup=$(mktemp -d "$cgroups$(sed -n 's/^0:://p' /proc/self/cgroup)/kimberlite-lab-XXXXXX") || unavailable 'a cgroup'
remove='cat; for _ in $(seq 100); do find "$0" -depth -type d -delete && break; sleep 0.2; done'
exec 3> >(exec setsid sh -c "$remove" "$cgroup" >/dev/null 2>&1)

# The developer's proxies, agents and credentials stay outside.
kept=()
for name in $(compgen -e); do
  case $name in
    PATH | TERM | CI | NO_COLOR | CHROME_BIN | KIMBERLITE_WEED | SCREENSHOTS | RELEASE_BUILDS | NODE_COMPILE_CACHE | TEST_* | LAB_*)
      kept+=("$name=${!name}")
      ;;
  esac
done
env -i "${kept[@]}" LAB_IMAGE="$image" LAB_CGROUP="$cgroup" LAB_TOOLS="$tools" \
  setpriv --pdeathsig KILL unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc \
  "$here/workstation-init.sh" "$@" 3>&-
exit
