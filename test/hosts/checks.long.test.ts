import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { labForTest } from './lab/lab.ts';

const up = ['cluster', 'up', '--hosts', 'db-0,db-1,db-2'];

test('`up` names what every host lacks at once', async () => {
  const lab = await labForTest();
  const [first, second, third] = lab.hosts;
  await first.run('rm -r /etc/sudoers.d/*');
  await second.run(
    `printf '#!/bin/sh\\necho v18.19.0\\n' > /old; chmod 755 /old; mount --bind /old "$(command -v node)"`,
  );
  await third.run('mv /run/systemd/system /run/systemd/hidden; rm /usr/bin/tar');
  const { code, err } = await lab.cli(up);
  expect(code).toBe(1);
  for (const finding of [
    /root on db-0.*NOPASSWD/s,
    /db-1 needs Node.js.*v18/,
    /db-2 does not run systemd/,
    /db-2 lacks.*tar/,
  ])
    expect(err).toMatch(finding);
});

/** The hosts share the machine's clock, memory and disks, so this makes one host's Node.js see worse ones. */
const worse = `
  const [now, fs] = [Date.now, require('fs')];
  Date.now = () => now() + 5000;
  require('os').totalmem = () => 2 ** 30;
  fs.fdatasyncSync = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);`;

test('`up` measures the hosts and their links, and leaves nothing behind', async () => {
  const lab = await labForTest();
  const [first, second, third] = lab.hosts;
  await lab.pointDomainAt('db-0', 'db-1');
  await first.run(
    `systemd-run --quiet node -e 'net.createServer().listen(443)'; until ss -ltn | grep -q :443; do sleep 0.1; done`,
  );
  await first.run('ip rule add dport 7012 prohibit');
  await second.run('mkdir /var/lib/kimberlite; mount -t tmpfs -o size=50m,ro none /var/lib/kimberlite');
  await third.run('cat > /worse.cjs', worse);
  await third.run(`node=$(command -v node); touch /opt/node/bin/real; mount --bind --make-private "$node" /opt/node/bin/real
    printf '#!/bin/sh\\nexec /opt/node/bin/real -r /worse.cjs "$@"\\n' > /wrapper; chmod 755 /wrapper; mount --bind /wrapper "$node"`);
  const { code, err } = await lab.cli([
    ...up,
    '--domain',
    'app.example',
    '--acme-directory',
    'https://workstation:1/dir',
  ]);
  expect(code).toBe(1);
  const [warnings, errors] = err.split('error: ');
  for (const finding of [/db-2: a sync takes/, /db-2: the host has 1.0 GiB/, /no record reaches db-2/])
    expect(warnings).toMatch(finding);
  for (const finding of [
    /db-0: port 443/,
    /db-0: cannot reach db-1 on port 7012/,
    /db-1: .* 50 MiB free/,
    /db-1: .*EROFS/,
    /db-2: the clock differs/,
  ])
    expect(errors).toMatch(finding);
  expect(existsSync(join(lab.directory, 'cluster'))).toBe(false);
  for (const host of lab.hosts) expect(await host.run('ss -ltn; ls -A /var/lib')).not.toMatch(/:70\d\d|probe/);
});
