#!/usr/bin/env bash
# Prints the directory of the minimal Debian that every test host starts from, and builds it the first time.
set -euo pipefail
suite=bookworm
packages=systemd,dbus,openssh-server,sudo,iproute2,nftables,procps,ca-certificates,libstdc++6,libatomic1
cache="${XDG_CACHE_HOME:-$HOME/.cache}/kimberlite-test-hosts"
image="$cache/$suite-$(cksum <<<"$packages" | cut -d ' ' -f 1)"

mkdir -p "$cache"
exec 3>"$cache/lock"
flock 3
if [ ! -d "$image" ]; then
  echo "building the test hosts' image in $image …" >&2
  rm -rf --one-file-system "$image.partial"
  # The namespaces keep an interrupted build from leaving a mount or a process.
  unshare --mount --pid --fork --kill-child --mount-proc \
    mmdebstrap --quiet --mode=root --variant=essential --include="$packages" --dpkgopt=force-unsafe-io \
    --aptopt='Acquire::Retries "3"' "$suite" "$image.partial" >&2 </dev/null
  mv "$image.partial" "$image"
fi
echo "$image"
