#!/usr/bin/env bash
# The first process of the workstation. It sets up the network and a home, and runs the command.
set -euo pipefail
[ $$ -eq 1 ] || { echo 'run workstation.sh instead' >&2 && exit 1; }
export HOME=/run/lab/home TMPDIR=/run/lab/tmp TEST_PART=hosts TEST_FROM_BUILD=1 TEST_ALL_CASES="${TEST_ALL_CASES:-1}"

mount -t tmpfs -o mode=755 lab /run
mkdir -p /run/lab/{etc,etc-work} "$HOME/.ssh" "$TMPDIR"
mount -t overlay -o lowerdir=/etc,upperdir=/run/lab/etc,workdir=/run/lab/etc-work lab /etc
# ssh takes the home directory from this file, not from HOME.
sed -i -E "s|^(root(:[^:]*){4}):[^:]*|\1:$HOME|" /etc/passwd
rm -f /etc/{hosts,resolv.conf,nsswitch.conf}
printf '127.0.0.1 localhost\n10.77.0.1 workstation\n' >/etc/hosts
echo 'nameserver 10.77.0.1' >/etc/resolv.conf
echo 'hosts: files dns' >/etc/nsswitch.conf
hostname workstation

ssh-keygen -q -t ed25519 -N '' -f "$HOME/.ssh/id_ed25519"
# The default key exchange takes much more processor time.
printf 'Host *\n  User alice\n  StrictHostKeyChecking yes\n  UpdateHostKeys no\n  KexAlgorithms curve25519-sha256\n' >"$HOME/.ssh/config"

ip -batch - <<'END'
link set lo up
link add lab address 02:00:00:00:00:01 type bridge
address add 10.77.0.1/24 dev lab
link set lab up
END

# Bash stays, to reap the orphans.
"$@"
exit
