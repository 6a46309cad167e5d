// The clusters that failover.mjs compares, behind one interface:
//   write()             one acknowledged write
//   steady()            waits until all members are up and agree, and returns the primary
//   end(member, signal), restart(member), transfer(primary), close()
// For cold-start.mjs, Kimberlite also has db, connect(options) and statuses(), and etcd has transact(body).
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ProcessCluster, waitFor } from '@kimberlite/drill';
import { startEtcd } from './etcd-cluster.mjs';

const timeoutMs = 30_000;

/** Runs the build in the checkout `root` with its own SDK. `prepare` may edit the cluster's configuration files. */
export async function kimberliteSystem({ root, directory, nodes, prepare }) {
  const bin = resolve(root, 'packages/cli/bin/kimberlite.js');
  const { connect } = await import(pathToFileURL(resolve(root, 'packages/client/dist/index.js')).href);
  const cluster = await ProcessCluster.create({ bin, nodes, directory });
  const settled = async () => {
    const rows = await cluster.statuses();
    const agree = rows.every((row) => row?.status === 'normal' && row.view === rows[0].view);
    const primary = rows.findIndex((row) => row?.role === 'primary');
    return agree && primary >= 0 ? { primary, view: rows[0].view } : undefined;
  };
  const standing = () => waitFor('all nodes to be normal in one view', settled, { timeoutMs });
  let db;
  const close = async () => {
    await db?.close();
    await cluster.close();
  };
  try {
    await prepare?.(cluster);
    cluster.startAll();
    await standing();
    db = await connect({ endpoints: cluster.endpoints });
    await db.createTenant({ tenantId: 1, name: 'bench' });
    await db.tenant(1).createTable('rows', { columns: { id: 'int' }, primaryKey: ['id'] });
  } catch (error) {
    await close();
    throw error;
  }
  const table = db.tenant(1).table('rows');
  let id = 0;
  return {
    db,
    connect: (given) => connect({ endpoints: cluster.endpoints, ...given }),
    statuses: () => cluster.statuses(),
    write: () => table.insert({ id: ++id }),
    steady: async () => (await standing()).primary,
    view: async () => (await standing()).view,
    end: (member, signal) => cluster.signal(member, signal),
    restart: (member) => cluster.start(member),
    transfer: (primary) =>
      fetch(`${cluster.adminUrl(primary)}/transfer`, { method: 'POST', headers: { 'x-kimberlite-action': '1' } }),
    close,
  };
}

/**
 * Writes go to each member in turn through etcd's JSON gateway. A failed write is not retried, because the next one is
 * due in a moment, so the gap contains no client backoff.
 */
export async function etcdSystem({ directory }) {
  const etcd = await startEtcd(join(directory, 'data'));
  const endpoints = etcd.endpoints.split(',');
  const post = async (member, path, body) => {
    const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(3000) };
    const response = await fetch(`http://${endpoints[member]}/v3/${path}`, request);
    if (!response.ok) throw new Error(await response.text());
    return response.json();
  };
  const statuses = () => Promise.all(endpoints.map((_, i) => post(i, 'maintenance/status', {}).catch(() => undefined)));
  const settled = async () => {
    const rows = await statuses();
    const leader = rows.findIndex((row) => row !== undefined && row.leader === row.header.member_id);
    return leader >= 0 && rows.every((row) => row?.leader === rows[leader].leader) ? leader : undefined;
  };
  let count = 0;
  return {
    write: () => post(++count % endpoints.length, 'kv/put', { key: btoa(`row ${count}`), value: btoa('x') }),
    steady: () => waitFor('all etcd members to follow one leader', settled, { timeoutMs }),
    transact: (body) => post(0, 'kv/txn', body),
    end: etcd.end,
    restart: etcd.restart,
    transfer: async (leader) => {
      const next = (await statuses())[(leader + 1) % endpoints.length].header.member_id;
      await post(leader, 'maintenance/transfer-leadership', { targetID: next });
    },
    close: etcd.stop,
  };
}
