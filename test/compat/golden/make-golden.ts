import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createKernelStateMachine } from '@kimberlite/adapter';
import {
  type Checksum,
  type ClientId,
  concatBytes,
  FixedWriter,
  makePrepare,
  op,
  protocolVersion,
  type SessionNumber,
  sha256Hasher,
  view,
} from '@kimberlite/base';
import { connect } from '@kimberlite/client';
import {
  type DurableState,
  encodeDurableState,
  foundingGroup,
  initialDurableState,
  viewsPerEpoch,
} from '@kimberlite/vsr';
import { createCodec, encodeCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { StoredReplica } from '../../../packages/kernel/test/catalog/stored-replica.ts';
import {
  type CheckpointContent,
  encodeContent,
  encodeSegmentedContent,
} from '../../../packages/vsr/src/checkpoint/content.ts';
import { seal, sealedOutcome } from '../../../packages/vsr/src/sessions/seals.ts';
import type { SessionEntry } from '../../../packages/vsr/src/sessions/state.ts';
import { sizeOfOutcome } from '../../../packages/vsr/src/sessions/table.ts';
import { clientMessage, peerHello, peerMessage, serverMessage } from '../../../packages/wire/test/arbitraries.ts';
import { bin, cli } from '../../support/cli.ts';
import { createCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';
import { releases } from '../release/releases.ts';
import { type Entry, show, sparseFile, writeEntries, writeFiles } from './golden-text.ts';

// Records the golden files of an unreleased protocol version. A later release cannot reproduce them.

const seed = 20_261_127;
const codec = createCodec();
const machine = createKernelStateMachine();
type State = ReturnType<typeof machine.initial>;

/** The smallest of many samples of each kind. */
function samples<T>(arbitrary: fc.Arbitrary<T>, kindOf: (value: T) => string): readonly (readonly [string, T])[] {
  const best = new Map<string, T>();
  for (const value of fc.sample(arbitrary, { seed, numRuns: 3000 })) {
    const known = best.get(kindOf(value));
    const [size, least] = [show(value).length, known === undefined ? Infinity : show(known).length];
    // Prefer a short sample, but not a nearly empty one.
    if (size < least && size > 100) best.set(kindOf(value), value);
    else if (known === undefined) best.set(kindOf(value), value);
  }
  return [...best].sort(([a], [b]) => (a < b ? -1 : 1));
}

export const kindOfServer = (message: { readonly type: string; readonly reply?: { readonly type: string } }): string =>
  message.reply === undefined ? message.type : `${message.type} ${message.reply.type}`;

const summarizedPing = {
  type: 'ping',
  from: 1,
  sentAtUs: 7,
  reports: [],
  checkpoint: null,
  summary: {
    logView: 4,
    inherited: 90,
    isOldCopy: true,
    marks: [{ replica: 2, incarnation: 1, logView: 3, op: 88 }],
    spans: [{ view: 3, first: 5, firstId: '1f'.repeat(16), last: 86 }],
  },
} as const;

function frames(): readonly Entry[] {
  const entry = (kind: string, value: unknown, bytes: Uint8Array): Entry => ({ name: kind, says: show(value), bytes });
  return [
    ...samples(peerMessage, ({ type }) => type).map(([kind, m]) =>
      entry(`peer ${kind}`, m, codec.encodePeerMessage(m, 3)),
    ),
    entry('peer ping with a summary', summarizedPing, codec.encodePeerMessage(summarizedPing, 3)),
    ...samples(peerHello, () => 'hello').map(([kind, m]) => entry(`peer-hello ${kind}`, m, codec.encodePeerHello(m))),
    ...samples(clientMessage, ({ type }) => type).map(([kind, m]) =>
      entry(`client ${kind}`, [m], codec.encodeClientFrame([m])),
    ),
    ...samples(serverMessage, kindOfServer).map(([kind, m]) =>
      entry(`server ${kind}`, [m], codec.encodeServerFrame([m])),
    ),
  ];
}

const header = (at: number) =>
  makePrepare(
    { cluster: 'c0'.repeat(16), op: at, view: 3, parent: 'ab'.repeat(16), timestamp: at * 10, body: new Uint8Array(0) },
    sha256Hasher,
  ).header;
const group = {
  ...foundingGroup(3),
  epoch: 1,
  voters: [2, 0, 3],
  standbys: [1],
  addresses: ['', 'a:1', '', '[::1]:7014', '', ''],
};
const membership = { group, boundary: header(9) };

function superblocks(): readonly Entry[] {
  const ref = (at: number) => ({
    header: header(at),
    contentBytes: at * 1000,
    checksum: `${at}`.padStart(32, 'c') as Checksum,
  });
  const state: DurableState = {
    ...initialDurableState(16),
    view: view(7),
    logView: view(5),
    commit: op(9),
    checkpoint: op(8),
    suffix: [
      { op: op(9), id: header(9).id, header: header(9) },
      { op: op(10), id: 'a'.repeat(32) as Checksum, header: null },
      { op: op(11), id: null, header: null },
    ],
    checkpoints: [ref(8), ref(4)],
    stable: { op: op(4), checksum: ref(4).checksum },
    incarnation: 2,
  };
  const joined = {
    ...state,
    quarantined: op(6),
    view: view(viewsPerEpoch + 7),
    logView: view(viewsPerEpoch),
    membership,
  };
  const all: Readonly<Record<string, DurableState>> = {
    'with checkpoints': state,
    'with a membership': joined,
    'with versions': { ...state, foundedIn: 1, versionInForce: 2 },
    'with a membership and versions': { ...joined, foundedIn: 3, versionInForce: 4 },
  };
  const fresh = initialDurableState();
  return [
    // The first releases wrote no more than the head and the suffix.
    { name: 'from before there were checkpoints', says: show(fresh), bytes: encodeDurableState(fresh).subarray(0, 40) },
    { name: 'from before there was a quarantine', says: show(state), bytes: encodeDurableState(state).subarray(0, -8) },
    ...Object.entries(all).map(([name, value]) => ({ name, says: show(value), bytes: encodeDurableState(value) })),
  ];
}

function stateOf(version = 1, ...more: readonly object[]): State {
  let state = machine.initial();
  const commands = [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', tenantId: 1, table: 't', columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    { type: 'Insert', tenantId: 1, table: 't', row: { id: 1, text: 'Ada' } },
    { type: 'Insert', tenantId: 1, table: 't', row: { id: 2, text: 'Grace' }, idempotencyId: 'ab'.repeat(16) },
    ...more,
  ] as unknown as Parameters<typeof encodeCommands>[0];
  const body = encodeCommands(commands);
  const request = {
    op: op(1),
    timestamp: 10,
    client: 'c'.repeat(32),
    session: 1,
    checksum: sha256Hasher(body),
    body,
    version,
  };
  state = machine.apply(state, request as unknown as Parameters<typeof machine.apply>[1]).state;
  return state;
}

/** Describes checkpoint content, with the state as its hash and without the seals that detect memory corruption. */
export function sayContent({ state, sessions, opened: _opened, ...rest }: CheckpointContent<State>): string {
  const bare = [...sessions].map(([client, { seal: _seal, outcomes, ...entry }]) => {
    const kept = [...outcomes].map(([number, { seal: _sealed, ...outcome }]) => [number, outcome]);
    return [client, { ...entry, outcomes: kept }];
  });
  return show({ ...rest, sessions: bare, stateHash: machine.stateHash(state) });
}

const moving = {
  type: 'MoveTenant',
  move: '1'.repeat(32),
  cluster: 'b'.repeat(32),
  endpoints: ['ws://127.0.0.1:1'],
} as const;
const holdTenants = [
  { type: 'CreateTenant', tenantId: 2, name: 'leaving' },
  { type: 'FreezeTenant', tenantId: 2, frozen: true },
  { ...moving, tenantId: 2, step: 'begin' },
  { ...moving, tenantId: 3, step: 'receive' },
] as const;
const startAction = { type: 'StartAction', tenantId: 1, name: 'mail', input: '{}' } as const;

/** A state with an index, a projection, an expiry, started actions and a revocation, whose rows take several leaves. */
function storedState(): StoredReplica {
  const at = { tenantId: 1, table: 't' };
  const rows = Array.from({ length: 24 }, (_, i) => ({ id: 3 + i, text: `${i % 3}`, note: 'x'.repeat(1_400) }));
  const aggregates = { total: { sum: 'id' }, last: { max: 'id' } };
  return new StoredReplica(
    stateOf(
      protocolVersion,
      { type: 'AlterTable', ...at, add: { note: 'text?' } },
      { type: 'CreateIndex', ...at, index: 'by_text', columns: ['text'] },
      { type: 'CreateIndex', ...at, index: 'words', search: ['text', 'note'] },
      { type: 'CreateProjection', ...at, projection: 'p', groupBy: ['text'], aggregates },
      { type: 'InsertMany', ...at, rows, ttlMs: 1_000 },
      { type: 'RevokeTokens', subject: 'ada' },
      ...[{}, { afterMs: 1_000 }, { error: 'refused' }].map((more) => ({ ...startAction, ...more })),
      ...holdTenants,
    ),
  );
}

function contents(stored: StoredReplica): readonly Entry[] {
  const checksum = 'd'.repeat(32) as Checksum;
  const outcome = sealedOutcome({ checksum, op: 3, timestamp: 30, body: Uint8Array.of(1, 2, 3) });
  const session: SessionEntry = {
    session: 2 as SessionNumber,
    floor: 1,
    lastOp: 3,
    executed: 1,
    outcomes: new Map([[1, outcome]]),
    outcomeBytes: sizeOfOutcome(outcome),
    seal: 0,
  };
  seal(session);
  const second: CheckpointContent<State> = {
    state: stateOf(),
    sessions: new Map([['c'.repeat(32) as ClientId, session]]),
    schedule: { op: 16, bytes: 4096 },
    living: [0, 2, 0, 0, 0, 0],
    membership: null,
    inForce: 1,
  };
  const encode = (content: CheckpointContent<State>): Uint8Array => concatBytes([...encodeContent(content, machine)]);
  const plain = encode(second);
  // Form 1 had no membership length after the incarnations.
  const lengthAt = 4 + 8 + 8 + 6 * 4;
  const first = concatBytes([
    new FixedWriter(4).u32(1).bytes,
    plain.subarray(4, lengthAt),
    plain.subarray(lengthAt + 4),
  ]);
  const joined = { ...second, membership };
  const third = { ...joined, inForce: 2 };
  const fourth = { ...third, erasure: { deleted: 5, checkpoint: { op: 8, view: 3 }, requested: { op: 6, view: 2 } } };
  const fifth = { ...fourth, inForce: protocolVersion, state: stored.state };
  return [
    { name: 'form 1', says: sayContent(second), bytes: first },
    { name: 'form 2', says: sayContent(joined), bytes: encode(joined) },
    { name: 'form 3', says: sayContent(third), bytes: encode(third) },
    { name: 'form 4', says: sayContent(fourth), bytes: encode(fourth) },
    {
      name: 'form 5',
      says: sayContent(fifth),
      bytes: concatBytes([...encodeSegmentedContent(fifth, stored.write().root)]),
    },
  ];
}

/** An action that fails once, so that the log has a lease, a failure, a backoff and a success. */
const app = `import { action, defineFunctions, z } from 'kimberlite/functions';
export default defineFunctions({
  mail: action(z.object({}), ({ attempt }) => {
    if (attempt === 1) throw new Error('refused');
  }),
});`;

/** Records the directory of a single node that has a checkpoint and some ops after it. */
async function directory(): Promise<{ readonly files: string; readonly says: string }> {
  const temporary = temporaryDirectory();
  const functions = join(temporary.path, 'app.mjs');
  writeFileSync(functions, app);
  const settings = { checkpointInterval: 16, logLevel: 'warn', functions };
  // With `bin`, the CLI formats the directory, which then has log files of the default size.
  const cluster = await createCluster({ bin, nodes: 1, directory: temporary.path, settings });
  try {
    cluster.startAll();
    await cluster.converged();
    await until(
      'the newest version is in force',
      async () => (await cluster.status(0))?.versionInForce === protocolVersion,
    );
    const db = await connect({ endpoints: cluster.endpoints });
    await db.createTenant({ tenantId: 1, name: 'one' });
    await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
    await db.exec({ type: 'RevokeTokens', tokenId: 'lost', expiresAt: 2_000_000_000_000_000 });
    for (let id = 0; id < 20; id++)
      await db
        .tenant(1)
        .table('t')
        .insert({ id, text: `row ${id}` });
    await db.exec({ type: 'RevokeTokens', subject: 'ada' });
    // By now the SDK sends shaped calls, so the log pins their format.
    await db.tenant(1).transaction((tx) => {
      tx.table('t').increment({ id: 0 }, {}, { max: { text: 'a' }, where: { text: { prefix: 'row' } } });
      tx.publish('news', { ids: [0, 0.5], by: null });
    });
    await db.exec({ ...startAction, runId: 'a', backoffMs: 1, error: 'refused' });
    await db.exec({ type: 'RetryAction', tenantId: 1, runId: 'a' });
    await until(
      'the action has run',
      async () => (await db.query({ tenantId: 1, table: '$actions' })).rows.length === 0,
    );
    for (const command of holdTenants) await db.exec(command);
    await db.close();
    await cluster.signal(0, 'SIGTERM');
    const data = join(temporary.path, 'node-0');
    const { code, out } = await cli(['verify', data, '--json']);
    if (code !== 0) throw new Error(`verify finds fault with a fresh directory: ${out}`);
    const { stateHash, stateHashOp, position, cluster: id, replica } = JSON.parse(out) as Record<string, unknown>;
    const files = readdirSync(data)
      .filter((file) => /^(superblock|segment-|headers-|checkpoint-|pack-)/.test(file))
      .sort()
      .map((file) => sparseFile(file, new Uint8Array(readFileSync(join(data, file)))));
    const says = { cluster: id, position, replica, stateHash, stateHashOp };
    return { files: writeFiles(files), says: `${JSON.stringify(says, null, 2)}\n` };
  } finally {
    await cluster.close();
    temporary.remove();
  }
}

export async function makeGolden(version: number, folder: string): Promise<void> {
  const release = releases.find(({ protocol }) => protocol >= version);
  if (release !== undefined) {
    throw new Error(`protocol version ${version} is frozen by release ${release.name}; raise protocolVersion first`);
  }
  mkdirSync(folder, { recursive: true });
  const write = (file: string, text: string): void => writeFileSync(join(folder, file), text);
  write('frames.txt', writeEntries(frames()));
  write('superblocks.txt', writeEntries(superblocks()));
  const stored = storedState();
  write('contents.txt', writeEntries(contents(stored)));
  const segments = Array.from(stored.segments, ([name, bytes]) => ({ name, says: `${bytes.length} bytes`, bytes }));
  write('segments.txt', writeEntries(segments));
  const { files, says } = await directory();
  write('directory.txt', files);
  write('directory-says.json', says);
}
