#!/usr/bin/env bash
# The first process of a test host. It mounts the host's files, and becomes systemd.
set -euo pipefail
[ $$ -eq 1 ] || { echo 'only a TestHost runs this' >&2 && exit 1; }
name=$1 directory=$2 node=$3 checkout=$4
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")

cd "$directory"
mkdir -p disk work root
mount -t overlay -o "lowerdir=$LAB_IMAGE,upperdir=disk,workdir=work" disk root
cd root
hostname "$name"

# The machine's kernel settings and devices are out of the host's reach.
mount -t proc proc proc
for path in proc/{sys,sysrq-trigger,irq,bus}; do [ ! -e "$path" ] || mount --bind -o ro "$path" "$path"; done
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# Node's `lib` holds npm, and in some builds Node's shared libraries.
mkdir -p opt/node/{bin,lib}
touch opt/node/bin/node
mount --bind -o ro "$node" opt/node/bin/node
mount --bind -o ro "$(dirname "$node")/../lib" opt/node/lib
[ -z "$checkout" ] || { mkdir -p opt/kimberlite && mount --bind -o ro "$checkout" opt/kimberlite; }

if [ ! -d home/alice ]; then
  rm -f etc/ssh/ssh_host_*
  cp ../host-key etc/ssh/ssh_host_ed25519_key
  chroot . /bin/bash -s "$name" "$(cat "$HOME/.ssh/id_ed25519.pub")" <"$here/first-boot.sh"
fi

pivot_root . mnt
export PATH=/usr/sbin:/usr/bin
umount --lazy /mnt
mount --make-rshared /
exec env -i container=kimberlite-lab setpriv \
  --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-sys_pacct,-syslog,-mknod,-wake_alarm,-audit_control,-audit_read,-mac_admin \
  /lib/systemd/systemd
