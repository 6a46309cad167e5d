// Keeps a lab up for commands that `trial.sh` runs in it.
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { parseArgs } from 'node:util';
import { bin } from '../../support/cli.ts';
import { Lab } from './lab.ts';

const { values } = parseArgs({
  options: { hosts: { type: 'string', default: '3' }, bucket: { type: 'boolean' }, lifetime: { type: 'string' } },
});
const lab = new Lab();
const [bucket] = await Promise.all([values.bucket ? lab.startBucket() : null, lab.start(Number(values.hosts))]);
const acme = await lab.startAcme(values.lifetime ? { lifetimeSeconds: Number(values.lifetime) } : {});

const verbs: Record<string, (...names: string[]) => unknown> = {
  add: (name) => lab.add(name).then(({ address }) => `${address}\n`),
  off: (name) => lab.host(name).powerOff(),
  boot: (name) => lab.host(name).boot(),
  destroy: (name) => lab.host(name).destroy(),
  domain: (...names) => lab.pointDomainAt(...names),
  journals: () => lab.journals(),
  pebble: () => acme.server.out,
  stop: () => void setTimeout(() => process.exit(), 200),
};
createServer(async ({ url = '' }, response) => {
  const [, verb, ...names] = url.split('/');
  try {
    response.end(await (verbs[verb] ?? (() => `use one of: ${Object.keys(verbs).join(', ')}\n`))(...names));
  } catch (error) {
    response.writeHead(500).end(`${String(error)}\n`);
  }
}).listen('/run/lab/control');

const scripts = {
  kimberlite: `exec node '${bin}' "$@"`,
  lab: 'IFS=/; exec curl -sS --fail-with-body --unix-socket /run/lab/control "http://lab/$*"',
};
mkdirSync('/run/lab/bin');
for (const [name, line] of Object.entries(scripts))
  writeFileSync(`/run/lab/bin/${name}`, `#!/bin/sh\n${line}\n`, { mode: 0o755 });
const env = {
  ...process.env,
  ...lab.env,
  PATH: `/run/lab/bin:${process.env['PATH']}`,
  ACME_DIRECTORY: acme.directory,
  ACME_CA: acme.caFile,
  ACME_ROOT: acme.rootFile,
  BUCKET: bucket?.url ?? '',
};
writeFileSync(
  '/run/lab/env',
  Object.entries(env)
    .map(([name, value]) => `${name}=${value}\0`)
    .join(''),
);
console.log('the lab is up');
