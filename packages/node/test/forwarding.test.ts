import { once } from 'node:events';
import { createServer } from 'node:http';
import type { Duplex } from 'node:stream';
import { replicaId } from '@kimberlite/base';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { requestAction } from '../src/admin/action-socket.ts';
import type { Address } from '../src/config/address.ts';
import { listenOn } from '../src/network/listen.ts';
import { type ConnectedPeer, PeerForwarding } from '../src/peers/peer-forwarding.ts';
import { PeerNames } from '../src/peers/peer-names.ts';
import { refuseUpgrade, type Upgrade } from '../src/network/websocket-upgrade.ts';
import { eventually } from './eventually.ts';
import { RecordingLogger } from './records.ts';

const [zero, one] = [replicaId(0), replicaId(1)];

function listen(handle: (upgrade: Upgrade) => void): Promise<Address> {
  const sockets: Duplex[] = [];
  const server = createServer().on('upgrade', (request, socket, head) => {
    sockets.push(socket.on('error', () => {}));
    handle({ request, socket, head });
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return listenOn(server, { host: '127.0.0.1', port: 0 }, 'peer');
}

/** Replica 1 forwards everything to replica 0. `changes` alters what it knows of that replica. */
async function pair(
  changes: (address: Address) => Partial<ConnectedPeer> = () => ({}),
  serve = (_socket: WebSocket): void => {},
) {
  const logger = new RecordingLogger();
  const target = new PeerForwarding(zero, new PeerNames(logger), logger);
  const gateway = new PeerForwarding(one, new PeerNames(logger), logger);
  const served: WebSocket[] = [];
  const tunnels: Duplex[] = [];
  const address = await listen((upgrade) => {
    if (!target.accept(upgrade)) return refuseUpgrade(upgrade.socket, 403, 'no');
    new WebSocketServer({ noServer: true }).handleUpgrade(upgrade.request, upgrade.socket, upgrade.head, (socket) => {
      served.push(socket);
      serve(socket);
    });
  });
  const { port } = await listen((upgrade) => {
    const opened = gateway.open(zero, upgrade);
    if (opened.ok) tunnels.push(opened.value);
    else refuseUpgrade(upgrade.socket, 502, opened.error);
  });
  const peer = { addresses: () => [address], version: 2, key: Uint8Array.of(1) };
  target.connected(one, peer);
  gateway.connected(zero, { ...peer, ...changes(address) });
  const endpoint = `ws://127.0.0.1:${port}`;
  const dial = async (): Promise<WebSocket> => {
    const socket = new WebSocket(endpoint);
    await once(socket, 'open');
    return socket;
  };
  return { target, gateway, served, tunnels, endpoint, dial, logger };
}

it('stops reading from the target while the client does not read, and loses nothing', async () => {
  const { dial, served, tunnels } = await pair();
  const client = await dial();
  const sent = Array.from({ length: 48 }, (_, i) => i);
  const received: unknown[] = [];
  client.on('message', (data: Buffer) => received.push(data.at(-1))).pause();
  for (const i of sent) served[0]?.send(Buffer.alloc(1_048_576, i));
  await eventually('the tunnel pauses', () => tunnels[0]?.isPaused() === true);
  client.resume();
  await eventually('everything has arrived', () => received.length === sent.length);
  expect(received).toEqual(sent);
});

it.each(['client', 'target', 'peer connection'])('closes both ends when the %s closes', async (what) => {
  const { dial, served, gateway } = await pair();
  const client = await dial();
  if (what === 'client') client.terminate();
  else if (what === 'target') served[0]?.terminate();
  else gateway.disconnected(zero);
  await eventually('both are closed', () =>
    [client, ...served].every(({ readyState }) => readyState === WebSocket.CLOSED),
  );
});

it('needs the key of a current peer connection, and a target that speaks protocol 2', async () => {
  await expect((await pair(() => ({ key: Uint8Array.of(2) }))).dial()).rejects.toThrow('403');
  await expect((await pair(() => ({ version: 1 }))).dial()).rejects.toThrow('502');
  const { target, dial } = await pair();
  target.disconnected(one);
  await expect(dial()).rejects.toThrow('403');
});

it("logs an address that fails, and uses the replica's other one", async () => {
  const stale = await listen(({ socket }) => socket.destroy());
  const { dial, logger } = await pair((address) => ({ addresses: () => [stale, address] }));
  await expect(dial()).rejects.toThrow('502');
  expect(logger.text('warn')).toMatch(new RegExp(`cannot forward to replica 0: .*:${stale.port}`));
  await dial();
  await dial();
});

it('reports an action as not delivered only if it cannot have run', async () => {
  const { endpoint, gateway } = await pair(undefined, (socket) => socket.on('message', () => socket.terminate()));
  const request = { endpoint, cluster: 'c', replica: 0, route: '/transfer' };
  expect(await requestAction(request)).toMatchObject({ type: 'unknown' });
  gateway.disconnected(zero);
  expect(await requestAction(request)).toMatchObject({ type: 'not-delivered' });
});
