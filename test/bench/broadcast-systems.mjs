// The systems of broadcast.mjs.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createToken } from '@kimberlite/auth';
import { WebSocket } from 'ws';
import { shipped } from '../e2e/fuzz/processes.mjs';
import {
  host,
  range,
  serve,
  servedProcesses,
  startKimberlite,
  threeFreePorts,
  until,
  untilNewestProtocol,
} from './servers.mjs';

/**
 * @typedef {{ room: number, id: number, at: number, text: string }} Message
 * @typedef {object} Load
 * @property {(message: Message) => unknown} publish
 * @property {(room: number, hear: (message: Message) => void) => Promise<() => unknown>} subscribe Connects one subscriber, and
 *   returns a function that disconnects it.
 * @typedef {object} System
 * @property {number[]} pids The servers.
 * @property {Record<string, Load | undefined>} loads
 * @property {() => Promise<number>} frames The data frames so far between the servers and their clients, in both directions.
 */

/** @type {(options: { checkout: string, directory: string, secure: boolean }) => Promise<System>} */
export async function kimberlite(options) {
  const { cluster, connect } = await startKimberlite({ ...options, functions: 'broadcast-functions.mjs' });
  await untilNewestProtocol(cluster);
  const admin = await connect();
  await admin.createTenant({ tenantId: 1, name: 'chat' });
  const tenant = admin.tenant(1);
  const columns = { room: 'int', id: 'int', at: 'float', text: 'text' };
  await tenant.createTable('said', { columns, primaryKey: ['room', 'id'] });
  await tenant.createTable('closed', { columns: { room: 'int' }, primaryKey: ['room'] });
  const api = tenant.functions();
  const key = cluster.signingKeyFile && readFileSync(cluster.signingKeyFile, 'utf8');
  let users = 0;

  const subscriber = (follow) => async (room, hear) => {
    const subject = `user-${users++}`;
    const client = await connect(key && { token: await createToken({ key, role: 'read', tenantId: 1, subject }) });
    const followed = follow(client.tenant(1), room, hear);
    return () => Promise.all([followed, client.close()]);
  };
  const topic = {
    publish: (message) => tenant.publish(`room:${message.room}`, message),
    subscribe: subscriber(async (user, room, hear) => {
      for await (const { message } of user.subscribe(`room:${room}`)) hear(message);
    }),
  };
  const channel = {
    publish: (message) => api.announce(message),
    subscribe: subscriber(async (user, room, hear) => {
      for await (const { message } of user.functions().chat.subscribe({ room })) hear(message);
    }),
  };
  const live = {
    publish: (message) => api.say(message),
    subscribe: subscriber(async (user, room, hear) => {
      let last = -1;
      for await (const rows of user.functions().newest.live({ room })) {
        for (const row of rows.toReversed()) if (row.id > last) hear(row);
        last = rows[0]?.id ?? last;
      }
    }),
  };
  const hasChannels = (await cluster.status(0)).versionInForce >= 7;
  async function frames() {
    const read = (way) => range(3).map((replica) => cluster.metric(replica, `kimberlite_client_frames_${way}_total`));
    return (await Promise.all([...read('sent'), ...read('received')])).reduce((sum, count) => sum + count);
  }
  const pids = range(3).map((replica) => cluster.pid(replica));
  return { pids, frames, loads: { topic, live, ...(hasChannels && { channel }) } };
}

/** Issues the certificate of a system other than Kimberlite, and returns its files. */
function issueCertificate(directory) {
  const out = join(directory, 'credentials');
  execFileSync(process.execPath, [shipped, 'init', '--hosts', [host, host, host].join(), '--out', out]);
  return { cert: join(out, 'node-0.pem'), key: join(out, 'node-0-key.pem'), ca: join(out, 'ca.pem') };
}

/** Opens the WebSockets of a system other than Kimberlite, and counts their frames. */
function plainClients(tls) {
  const ca = tls && readFileSync(tls.ca);
  let frames = 0;
  return {
    frames: async () => frames,
    async open(port, path, receive) {
      const socket = new WebSocket(`${tls ? 'wss' : 'ws'}://${host}:${port}${path}`, { ca, perMessageDeflate: false });
      socket.on('message', (data) => {
        frames += 1;
        receive(data);
      });
      await once(socket, 'open');
      const send = (data) => {
        frames += 1;
        socket.send(data);
      };
      return { send, close: () => socket.terminate() };
    },
  };
}

/** Such a system has one way to deliver a message, which stands beside each of Kimberlite's. */
const forEveryLoad = (load) => ({ topic: load, channel: load, live: load });

/** @type {(options: { directory: string, secure: boolean }) => Promise<System>} */
export async function bare({ directory, secure }) {
  const tls = secure ? issueCertificate(directory) : undefined;
  const server = fork(new URL('bare-broadcast.mjs', import.meta.url), tls ? [tls.cert, tls.key] : []);
  const [port] = await once(server, 'message');
  const { open, frames } = plainClients(tls);
  const publisher = await open(port, '/publish', () => {});
  const loads = forEveryLoad({
    publish: (message) => publisher.send(JSON.stringify(message)),
    subscribe: async (room, hear) => (await open(port, `/${room}`, (data) => hear(JSON.parse(data)))).close,
  });
  return { pids: [server.pid], frames, loads };
}

/** Starts three servers, and returns the ports of their WebSockets. */
async function startNats(directory, tls) {
  const [clients, routes, webs] = [await threeFreePorts(), await threeFreePorts(), await threeFreePorts()];
  const certificate = tls && { cert_file: tls.cert, key_file: tls.key };
  for (const i of range(3)) {
    const config = {
      server_name: `nats-${i}`,
      listen: `${host}:${clients[i]}`,
      jetstream: { store_dir: join(directory, `nats-${i}`) },
      websocket: { listen: `${host}:${webs[i]}`, ...(tls ? { tls: certificate } : { no_tls: true }) },
      cluster: {
        name: 'chat',
        listen: `${host}:${routes[i]}`,
        routes: routes.map((port) => `nats://${host}:${port}`),
        tls: tls && { ...certificate, ca_file: tls.ca },
      },
    };
    writeFileSync(join(directory, `nats-${i}.conf`), JSON.stringify(config, null, 2));
    serve('nats-server', ['-c', join(directory, `nats-${i}.conf`)]);
  }
  return webs;
}

/**
 * A JetStream stream with three replicas, which republishes each message that it has stored.
 * @type {(options: { directory: string, secure: boolean }) => Promise<System>}
 */
export async function nats({ directory, secure }) {
  const tls = secure ? issueCertificate(directory) : undefined;
  const ports = await startNats(directory, tls);
  const { open, frames } = plainClients(tls);
  for (const port of ports) await until('NATS', async () => ((await open(port, '/', () => {})).close(), true));
  let opened = 0;
  async function subscribe(subject, hear) {
    let rest = '';
    const socket = await open(ports[opened++ % 3], '/', (data) => {
      const lines = (rest + data).split('\r\n');
      rest = lines.pop();
      for (const line of lines) {
        if (line === 'PING') socket.send('PONG\r\n');
        else if (line.startsWith('{')) hear(JSON.parse(line));
      }
    });
    socket.send(`CONNECT {"verbose":false,"headers":true}\r\nSUB ${subject} 1\r\n`);
    return socket;
  }
  let isCreated = false;
  const publisher = await subscribe('replies', (reply) => (isCreated ||= reply.config !== undefined));
  function request(subject, value) {
    const body = JSON.stringify(value);
    publisher.send(`PUB ${subject} replies ${body.length}\r\n${body}\r\n`);
  }
  const republish = { src: 'in.>', dest: 'room.>' };
  const stream = { name: 'said', subjects: ['in.>'], num_replicas: 3, storage: 'file', republish };
  await until('the stream', async () => {
    request('$JS.API.STREAM.CREATE.said', stream);
    await sleep(900);
    return isCreated;
  });
  const loads = forEveryLoad({
    publish: (message) => request(`in.${message.room}`, message),
    subscribe: async (room, hear) => (await subscribe(`room.${room}`, hear)).close,
  });
  return { pids: Object.values(servedProcesses()).flat(), frames, loads };
}
