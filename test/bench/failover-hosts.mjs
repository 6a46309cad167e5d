// The clusters of failover-systems.mjs on test hosts, with TLS and default settings. Each has hosts of its own. They also offer:
//   hosts                       the `TestHost` of each member
//   follow(member, report)      subscribes on that member, calls `report(kind)` for each event, and returns a function that stops
//   writeOverHttp(member)       one write through that member's gateway; Kimberlite only
import { spawn } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { Agent, request } from 'node:https';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { waitFor } from '@kimberlite/drill';
import { accessOf } from '../hosts/access.ts';
import { installUnit } from '../hosts/by-the-manual.ts';
import { run } from '../hosts/lab/program.ts';

const timeoutMs = 60_000;
/** A client picks the member for its subscriptions itself, so clients are started until one picks the wanted member. */
const placementsMax = 40;

/** Boots hosts, and creates their certificates and configurations in `files`. */
async function addHosts(lab, count, directory, bin) {
  const hosts = [];
  while (hosts.length < count) hosts.push(await lab.add(`db-${lab.hosts.length}`));
  const files = join(directory, 'cluster');
  const names = [`--hosts=${hosts.map(({ name }) => name)}`, `--extra-hosts=${hosts.map(({ address }) => address)}`];
  const init = ['init', ...names, '--data-dir=/var/lib/kimberlite', `--out=${files}`];
  await (bin ? run([process.execPath, bin, ...init]) : lab.kimberlite(...init));
  return { hosts, files };
}

const unitControls = (hosts, unit) => ({
  hosts,
  end: (member, signal) =>
    hosts[member].run(`${signal === 'SIGTERM' ? '' : `systemctl kill -s ${signal} ${unit};`} systemctl stop ${unit}`),
  restart: (member) => hosts[member].run(`systemctl reset-failed; systemctl start ${unit}`),
});

/** The workstation's connections to a host, by their local address. */
async function connectionsTo({ address }) {
  return (await run(['ss', '-Htn', 'state', 'established', 'dst', address])).match(/\S+:\d+(?= +\S+:\d+)/g) ?? [];
}

/** Runs the build in the checkout `root` with its own unit and SDK. */
export async function kimberliteOnHosts({ lab, root, directory, nodes }) {
  const bin = resolve(root, 'packages/cli/bin/kimberlite.js');
  const { connect, clusterStatus } = await import(pathToFileURL(resolve(root, 'packages/client/dist/index.js')).href);
  const { hosts, files } = await addHosts(lab, nodes, directory, bin);
  await Promise.all(
    hosts.map(async (host, replica) => {
      await host.mountCheckout(resolve(root));
      await installUnit(host, root, 'kimberlite.service', files, replica);
    }),
  );
  const { endpoints, tls, token } = accessOf({ directory });
  const access = { tls: { ca: tls.ca() }, token: await token() };
  const settled = async () => {
    const rows = (await clusterStatus(endpoints, access).catch(() => undefined))?.replicas ?? [];
    const current = rows.filter((row) => row.status === 'normal' && row.view === rows[0].view && row.health.isCaughtUp);
    return current.length === nodes ? rows.find(({ role }) => role === 'primary') : undefined;
  };
  const standing = () => waitFor('all nodes to be normal in one view', settled, { timeoutMs });
  let primary = await standing();
  const db = await connect({ endpoints, ...access });
  await db.createTenant({ tenantId: 1, name: 'bench' });
  await db.tenant(1).createTable('rows', { columns: { id: 'int' }, primaryKey: ['id'] });
  const table = db.tenant(1).table('rows');
  const agent = new Agent({ ...access.tls, keepAlive: true, maxSockets: 4 });
  const headers = {
    'content-type': 'application/json',
    'x-kimberlite-action': '1',
    authorization: `Bearer ${access.token}`,
  };
  let id = 0;
  const post = (url, content) =>
    new Promise((done, fail) => {
      request(url, { method: 'POST', agent, headers }, (response) =>
        text(response).then((body) => (response.statusCode === 200 ? done() : fail(new Error(body))), fail),
      )
        .on('error', fail)
        .end(JSON.stringify(content));
    });
  const writeOverHttp = (member) =>
    post(`${endpoints[member].replace('wss', 'https')}/v1/exec`, {
      type: 'Insert',
      tenantId: 1,
      table: 'rows',
      row: { id: ++id },
    });
  const follow = async (member, report) => {
    for (let attempt = 0; attempt < placementsMax; attempt++) {
      const client = await connect({ endpoints, ...access });
      const rows = client.tenant(1).table('rows');
      await rows.get({ id: 0 });
      const before = await connectionsTo(hosts[member]);
      const live = rows.live({ where: { id: { gt: id } }, orderBy: [{ column: 'id', direction: 'desc' }], limit: 1 });
      const unsubscribe = live.subscribe(() => report('live query'));
      await waitFor('a live result', async () => live.getSnapshot().status === 'ready' || undefined, { timeoutMs });
      const stop = () => {
        unsubscribe();
        return client.close();
      };
      if ((await connectionsTo(hosts[member])).some((each) => !before.includes(each))) {
        void (async () => {
          for await (const { change } of rows.watch()) if (change) report('watch');
        })();
        return stop;
      }
      await stop();
    }
    throw new Error(`no client subscribed on member ${member}`);
  };
  return {
    ...unitControls(hosts, 'kimberlite'),
    db,
    connect: (given) => connect({ endpoints, ...access, ...given }),
    statuses: async () => (await clusterStatus(endpoints, access)).replicas,
    follows: ['watch', 'live query'],
    follow,
    write: () => table.insert({ id: ++id }),
    writeOverHttp,
    steady: async () => (primary = await standing()).replica,
    view: async () => (await standing()).view,
    transfer: () => post(new URL('/transfer', primary.adminUrl)),
    close: () => {
      agent.destroy();
      return db.close();
    },
  };
}

const etcdUnit = (hosts, member) => {
  const { name, address } = hosts[member];
  const tls = (prefix) => `--${prefix}cert-file node-${member}.pem --${prefix}key-file node-${member}-key.pem`;
  const flags = `--name ${name} --data-dir /var/lib/etcd ${tls('')} ${tls('peer-')} --peer-trusted-ca-file ca.pem
    --listen-client-urls https://${address}:2379 --advertise-client-urls https://${address}:2379
    --listen-peer-urls https://${address}:2380 --initial-advertise-peer-urls https://${address}:2380
    --initial-cluster ${hosts.map((host) => `${host.name}=https://${host.address}:2380`)}`;
  return `[Service]\nWorkingDirectory=/etc/etcd\nExecStart=/usr/bin/etcd ${flags.replace(/\s+/g, ' ')}\n`;
};

/** Sends requests over one HTTP/2 connection, as etcd's own client does, so that a waiting write costs no handshake. */
function http2Client(url, ca) {
  let session;
  const sockets = [];
  const createConnection = ({ hostname, port }) => {
    sockets.push(connectTls({ host: hostname, port, ca, ALPNProtocols: ['h2'] }));
    return sockets.at(-1);
  };
  const send = (headers, body) =>
    new Promise((done, fail) => {
      if (!session || session.closed || session.destroyed)
        session = connectHttp2(url, { createConnection }).on('error', () => {});
      const stream = session.request({ ':method': 'POST', ...headers }, { signal: AbortSignal.timeout(3000) });
      let trailers = {};
      stream.on('trailers', (received) => (trailers = received)).end(body);
      text(stream).then((answer) => done({ answer, trailers }), fail);
    });
  const close = () => {
    session?.destroy();
    // A session closes its socket only after its pending write, which a silent host never takes.
    for (const socket of sockets.splice(0)) socket.destroy();
  };
  return { send, close };
}

/**
 * Writes go to each member in turn over gRPC. A failed write is not retried, because the next one is due in a moment, so the gap
 * contains neither a client's backoff nor its failure detection. Watches use `etcdctl` with its default keepalive.
 */
export async function etcdOnHosts({ lab, directory }) {
  const { hosts, files } = await addHosts(lab, 3, directory);
  const program = (await run(['sh', '-c', 'command -v etcd'])).trim();
  for (const [member, host] of hosts.entries()) {
    cpSync(program, host.path('/usr/bin/etcd'), { dereference: true });
    cpSync(files, host.path('/etc/etcd'), { recursive: true });
    await host.run('cat >/etc/systemd/system/etcd.service; systemctl start etcd', etcdUnit(hosts, member));
  }
  const urls = hosts.map(({ address }) => `https://${address}:2379`);
  const clients = urls.map((url) => http2Client(url, readFileSync(join(files, 'ca.pem'))));
  const flags = (...endpoints) => ['--cacert', join(files, 'ca.pem'), '--endpoints', endpoints.join()];
  const statusOf = (client) =>
    client
      .send({ ':path': '/v3/maintenance/status' }, '{}')
      .then(({ answer }) => JSON.parse(answer))
      // A connection that was silent for long would take as long again to retransmit.
      .catch(() => void client.close());
  const settled = async () => {
    const rows = await Promise.all(clients.map(statusOf));
    const leader = rows.findIndex((row) => row?.leader !== undefined && row.leader === row.header.member_id);
    const follows = (row) => row?.leader === rows[leader].leader && row.raftIndex === rows[leader].raftIndex;
    return leader >= 0 && rows.every(follows) ? leader : undefined;
  };
  let count = 0;
  const write = async () => {
    const key = Buffer.from(`row ${++count}`);
    // A PutRequest with the key and a value of one byte, after gRPC's prefix.
    const body = Buffer.from([0, 0, 0, 0, key.length + 5, 0x0a, key.length, ...key, 0x12, 1, 120]);
    const headers = { ':path': '/etcdserverpb.KV/Put', 'content-type': 'application/grpc', te: 'trailers' };
    const { trailers } = await clients[count % clients.length].send(headers, body);
    if (trailers['grpc-status'] !== '0') throw new Error(`the put failed: ${trailers['grpc-message']}`);
  };
  const watchers = () =>
    Promise.all(
      clients.map(async ({ send }) => {
        const { answer } = await send({ ':path': '/metrics' });
        return Number(/^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(answer)[1]);
      }),
    );
  const follow = async (member, report) => {
    for (let attempt = 0; attempt < placementsMax; attempt++) {
      const before = await watchers();
      const order = urls.map((_, i) => urls[(member + attempt + i) % urls.length]);
      const child = spawn('etcdctl', [...flags(...order), 'watch', '--prefix', 'row']);
      child.stdout.on('data', () => report('watch'));
      const stop = () => new Promise((done) => child.once('exit', done).kill());
      const chosen = async () => [...(await watchers()).entries()].find(([i, now]) => now > before[i])?.[0];
      if ((await waitFor('a watch', chosen, { timeoutMs: 3000 }).catch(() => {})) === member) return stop;
      await stop();
    }
    throw new Error(`no etcdctl watched on member ${member}`);
  };
  return {
    ...unitControls(hosts, 'etcd'),
    follows: ['watch'],
    follow,
    write,
    transact: async (body) =>
      JSON.parse((await clients[0].send({ ':path': '/v3/kv/txn' }, JSON.stringify(body))).answer),
    steady: () => waitFor('all etcd members to follow one leader', settled, { timeoutMs }),
    transfer: async (leader) => {
      const next = (await statusOf(clients[(leader + 1) % clients.length])).header.member_id;
      await clients[leader].send(
        { ':path': '/v3/maintenance/transfer-leadership' },
        JSON.stringify({ targetID: next }),
      );
    },
    close: () => clients.map((client) => client.close()),
  };
}
