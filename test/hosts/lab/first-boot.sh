# Turns the image into an empty host with a user, sshd and Node. boot.sh runs this in the host's root.
set -euo pipefail
name=$1 authorized_key=$2

echo "$name" >/etc/hostname
# As Debian's installer writes it: on the host itself, its name is a loopback address.
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >/etc/hosts
rm -f /etc/resolv.conf
echo 'nameserver 10.77.0.1' >/etc/resolv.conf
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
ln -s /opt/node/bin/node /usr/bin/node
ln -s /opt/node/lib/node_modules/npm/bin/npm-cli.js /usr/bin/npm
# A Node that conda installed under /root looks for openssl.cnf there, and stops if it may not look.
chmod 711 /root
echo 'DefaultEnvironment=OPENSSL_CONF=/dev/null' >>/etc/systemd/system.conf

useradd --create-home --shell /bin/bash alice
install -d -m 700 -o alice /home/alice/.ssh
echo "$authorized_key" >/home/alice/.ssh/authorized_keys
echo 'alice ALL=(ALL:ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice
echo 'HostKey /etc/ssh/ssh_host_ed25519_key' >/etc/ssh/sshd_config.d/lab.conf
sed -i -E '/pam_(loginuid|motd|keyinit)/d' /etc/pam.d/sshd

# Only the journal, D-Bus and sshd start. The other default units manage a kernel and devices, which belong to the machine.
rm -rf /{etc,lib}/systemd/system/*.wants /lib/systemd/system-generators
mkdir /etc/systemd/system/multi-user.target.wants
ln -s /lib/systemd/system/{systemd-journald.service,systemd-journal-flush.service,dbus.socket,dbus.service,ssh.service} \
  /etc/systemd/system/multi-user.target.wants
ln -s /lib/systemd/system/multi-user.target /etc/systemd/system/default.target
printf '[Journal]\nStorage=persistent\nReadKMsg=no\nAudit=\n' >/etc/systemd/journald.conf
