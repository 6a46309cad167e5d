import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterId, op, replicaId, view } from '@kimberlite/base';
import { nodeCrc32, nodeHasher } from '@kimberlite/node';
import { waitFor } from '@kimberlite/tooling';
import { createCodec, type StatusRow } from '@kimberlite/wire';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { WebSocketServer } from 'ws';
import { RunningCluster } from '../src/running-cluster.ts';

const codec = createCodec({ crc32: nodeCrc32, hasher: nodeHasher });
const row: StatusRow = {
  cluster: clusterId('c'.repeat(32)),
  replica: replicaId(0),
  endpoint: 'ws://127.0.0.1:1',
  adminUrl: 'http://127.0.0.1:1',
  dataDir: '/data',
  // Of a container, say: here it is somebody else's.
  pid: process.pid,
  reachable: true,
  role: 'primary',
  status: 'normal',
  view: view(0),
  primary: replicaId(0),
  epoch: 0,
  voters: [0],
  standbys: [],
  op: op(0),
  commit: op(0),
  checkpoint: op(0),
  position: 0,
  stateHash: '',
  stateHashOp: op(0),
  version: '0.1.0',
  versionInForce: 1,
  versionNewest: 1,
  clockOffsetUs: 0,
  diskUsedBytes: 0,
  divergence: null,
  diskRoom: 'enough',
  damageFound: 0,
  damageRepaired: 0,
  members: [],
};

let told: StatusRow;
let server: WebSocketServer;
beforeEach(async () => {
  told = row;
  server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  server.on('connection', (socket, { url }) => {
    const replica = replicaId(Number(url?.slice(1)));
    socket.on('message', () => socket.send(codec.encodeServerFrame([{ type: 'status', row: { ...told, replica } }])));
  });
  await waitFor('the server listens', async () => server.address() ?? undefined);
});
afterEach(() => server.close());

const endpoint = (): string => `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
const find = (nodesMin: number): Promise<RunningCluster> => RunningCluster.find({ endpoints: [endpoint()], nodesMin });

it('does not signal a process that merely has the pid of a node', async () => {
  await expect(find(1)).rejects.toThrow(/cannot send signals to all nodes \(process \d+ has no open file in \/data\)/);
});

it('matches a process to at most one node, even if nodes on separate machines report the same pid', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-running-'));
  const file = openSync(join(directory, 'superblock'), 'w');
  try {
    told = { ...row, dataDir: directory };
    expect((await find(1)).members).toMatchObject([{ replica: 0, pid: process.pid }]);
    const members = [{ replica: replicaId(1), endpoint: `${endpoint()}/1`, adminUrl: null }];
    told = { ...told, voters: [0, 1], members };
    await expect(find(2)).rejects.toThrow('they share a process id');
  } finally {
    closeSync(file);
    rmSync(directory, { recursive: true });
  }
});

it('requires enough nodes, all healthy, before it starts', async () => {
  told = { ...row, status: 'recovering' };
  await expect(find(1)).rejects.toThrow('status recovering');
  told = { ...row, voters: [0, 1] };
  await expect(find(1)).rejects.toThrow('node 1 does not answer');
});
