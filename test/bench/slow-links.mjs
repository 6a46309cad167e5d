// Counts the failovers that bulk data causes on slow links, beside etcd and a release. There should be none.
//
//   npm run bench -- slow-links [--release /path/to/a/built/checkout] [--without-etcd] [--nodes 3] [--megabits 10]
//     [--megabytes 8] [--loads REGEX] [--json]
//
// Each cluster runs in turn on test hosts (test/hosts/README.md; needs root), with TLS and default settings. A host sends
// at most --megabits per second in all, so a primary's backups share that. Each load moves --megabytes, while another client
// makes a small write every 100 ms. For etcd, which always has three members, a failover is a new term.
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join, resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect } from '@kimberlite/client';
import { readArguments } from '../e2e/fuzz/processes.mjs';
import { accessOf } from '../hosts/access.ts';
import { Lab } from '../hosts/lab/lab.ts';
import { repository } from '../support/files.ts';
import { etcdOnHosts, kimberliteOnHosts } from './failover-hosts.mjs';

const options = readArguments({
  release: '',
  withoutEtcd: false,
  nodes: 3,
  megabits: 10,
  megabytes: 8,
  loads: '',
  json: false,
});
if (process.env.LAB_CGROUP === undefined) {
  const command = [process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2)];
  process.exit(spawnSync(join(repository, 'test/hosts/lab/workstation.sh'), command, { stdio: 'inherit' }).status ?? 1);
}
const totalBytes = options.megabytes * 1e6;
const batchBytes = 900_000;
const rowBytes = 100_000;
const writers = 4;
const app = `import { defineFunctions, query, z } from 'kimberlite/functions';
export default defineFunctions({ one: query(z.object({}), () => 1) });`;

async function kimberlite(lab, root) {
  const system = await kimberliteOnHosts({ lab, root, directory: lab.directory, nodes: options.nodes });
  lab.bin = resolve(root, 'packages/cli/bin/kimberlite.js');
  // A client of its own, because a client's writes are ordered.
  const db = await connect(accessOf(lab));
  await db.tenant(1).createTable('bulk', { columns: { id: 'int', data: 'bytes' }, primaryKey: ['id'] });
  let id = 0;
  const batch = () => Array.from({ length: batchBytes / rowBytes }, () => ({ id: ++id, data: randomBytes(rowBytes) }));
  return {
    ...system,
    writeBatch: () => db.tenant(1).table('bulk').insertMany(batch()),
    close: () => Promise.all([db.close(), system.close()]),
  };
}

async function etcd(lab) {
  const system = await etcdOnHosts({ lab, directory: lab.directory });
  const ca = readFileSync(join(lab.directory, 'cluster/ca.pem'));
  let leader;
  const steady = async () => (leader = await system.steady());
  const post = (path, body) =>
    new Promise((done, fail) => {
      const answered = (response) => json(response).then(response.statusCode === 200 ? done : fail, fail);
      request(`https://${system.hosts[leader].address}:2379/v3/${path}`, { method: 'POST', ca }, answered)
        .on('error', fail)
        .end(JSON.stringify(body));
    });
  const put = (bytes) =>
    post('kv/put', { key: randomBytes(9).toString('base64'), value: randomBytes(bytes).toString('base64') });
  const view = () => steady().then(async () => Number((await post('maintenance/status', {})).raftTerm));
  return { ...system, steady, view, write: () => put(1), writeBatch: () => put(batchBytes) };
}

async function writeBulk(system, failed) {
  let batches = Math.ceil(totalBytes / batchBytes);
  const writer = async () => {
    while (batches-- > 0) await system.writeBatch().catch(failed);
  };
  await Promise.all(Array.from({ length: writers }, writer));
}

/** Each prepares its load at full speed, and returns it. */
const loads = {
  'bulk writes': (system) => (failed) => writeBulk(system, failed),
  deploy: async (system, lab) => {
    for (const host of system.hosts)
      await host.run('echo "deploys: allow" >>/etc/kimberlite/node.yaml; systemctl restart kimberlite');
    const site = join(lab.directory, 'web/dist');
    mkdirSync(site, { recursive: true });
    writeFileSync(join(site, 'index.html'), '<!doctype html>');
    writeFileSync(join(site, 'video.bin'), randomBytes(totalBytes));
    writeFileSync(join(lab.directory, 'app.mjs'), app);
    return (failed) => lab.kimberlite('deploy', 'app.mjs', '--cluster', 'cluster').catch(failed);
  },
};

async function measure(system, load) {
  await Promise.all(system.hosts.map((host) => host.limitRate(options.megabits)));
  const view = await system.view();
  const startMs = performance.now();
  let [failures, longestMs, endMs] = [0, 0, undefined];
  const failed = ({ message }) => void process.stderr.write(`failure ${++failures}: ${message}\n`);
  const hasEnded = () => endMs !== undefined;
  void load(failed).then(() => (endMs = performance.now()));
  while (!hasEnded()) {
    const sentMs = performance.now();
    await system.write().catch(failed);
    longestMs = Math.max(longestMs, performance.now() - sentMs);
    await sleep(100);
  }
  const failovers = (await system.view()) - view;
  await Promise.all(system.hosts.map((host) => host.limitRate(null)));
  const seconds = (ms) => Math.round(ms / 100) / 10;
  return { failovers, failures, seconds: seconds(endMs - startMs), 'slowest small write, s': seconds(longestMs) };
}

const systems = {
  'this build': (lab) => kimberlite(lab, repository),
  ...(options.release && { release: (lab) => kimberlite(lab, options.release) }),
  ...(!options.withoutEtcd && { etcd }),
};
const rows = [];
for (const [name, start] of Object.entries(systems)) {
  const lab = new Lab();
  const system = await start(lab);
  for (const [load, prepare] of Object.entries(loads)) {
    if (!new RegExp(options.loads).test(load) || (load === 'deploy' && name === 'etcd')) continue;
    rows.push({ load, system: name, ...(await measure(system, await prepare(system, lab))) });
  }
  await system.close();
  await lab.stop();
}
if (options.json) console.log(JSON.stringify(rows));
else console.table(rows);
