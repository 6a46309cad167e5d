import { sha256Hasher } from '@kimberlite/base';
import type { Command } from '@kimberlite/kernel';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { Draw } from '../../../packages/kernel/test/histories/draw.ts';
import { type Build, buildRelease, currentBuild } from '../release/build.ts';
import { unwrap } from '../release/frames.ts';
import { releases } from '../release/releases.ts';
import { Side } from './side.ts';

// Applies random histories of several tenants to a released state machine and to this one, under the release's protocol
// version: timers, expiries, rate quotas, bulk writes, messages and history trimming; from version 4 also text indexes,
// started actions, freezes and the source's side of moves; from version 6 also failed timers, holds, issued ids and the
// keys of several callers. DIFFERENTIAL_HISTORIES sets how many.

const histories = Math.ceil(Number(process.env['DIFFERENTIAL_HISTORIES'] ?? 400) / 8);
const opsPerHistory = 150;
const tenants = [1, 2, 3];
const table = 't';
const many = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

const setUp = (tenantId: number): object[] => [
  { type: 'CreateTenant', tenantId, name: 'tenant' },
  {
    type: 'CreateTable',
    tenantId,
    table,
    columns: { id: { type: 'int', generated: 'id' }, n: 'int', text: 'text?' },
    primaryKey: ['id'],
  },
];

function someWrite(draw: Draw): object {
  const row = () => ({ n: draw.below(10), text: 'x'.repeat(draw.oneOf([0, 10, 300])) });
  const where = { n: { lt: draw.below(11) } };
  const key = { id: 1 + draw.below(40) };
  return draw.weighted<object>([
    [4, () => ({ type: 'Insert', table, row: row(), ttlMs: 1 + draw.below(2000) })],
    [2, () => ({ type: 'InsertMany', table, rows: many(draw.oneOf([1, 5, 40]), row) })],
    [2, () => ({ type: 'Increment', table, key, add: { n: 1 }, returning: true })],
    [1, () => ({ type: 'Delete', table, key })],
    [2, () => ({ type: 'UpdateWhere', table, where, set: row(), limit: draw.oneOf([3, 200]) })],
    [1, () => ({ type: 'DeleteWhere', table, where, limit: draw.oneOf([3, 200]) })],
    [2, () => ({ type: 'Publish', topic: draw.oneOf(['a', 'b']), message: row() })],
    [1, () => ({ type: 'Send', inbox: 'ada', message: row() })],
  ]);
}

function someRequest(draw: Draw, position: number): object[] {
  const tenantId = draw.oneOf(tenants);
  const timer = () => `timer ${draw.below(500)}`;
  const schedule = () => ({
    type: 'Schedule',
    timer: timer(),
    ...(draw.chance(0.05) ? { everyMs: 100 + draw.below(2000) } : { afterMs: draw.below(1500) }),
    commands: many(1 + draw.below(2), () => someWrite(draw)),
  });
  const expiring = () => ({ type: 'Insert', table, row: { n: 0 }, ttlMs: 500 });
  return draw
    .weighted<object[]>([
      [30, () => many(1 + draw.below(5), () => someWrite(draw))],
      [4, () => [{ ...someWrite(draw), idempotencyId: `${draw.below(8)}` }]],
      [12, () => [schedule()]],
      [1, () => many(300, schedule)],
      [3, () => many(500, expiring)],
      [
        1,
        () => [
          { type: 'InsertMany', table, rows: many(3000, (n) => ({ n })) },
          { type: 'UpdateWhere', table, where: {}, add: { n: 1 } },
        ],
      ],
      [2, () => [{ type: 'Cancel', timer: timer() }]],
      [
        4,
        () => [
          {
            type: 'SetQuota',
            quotaCommandsPerSecond: draw.oneOf([null, null, 5, 200]),
            idempotencyWindow: draw.oneOf([null, 3]),
          },
        ],
      ],
      [
        4,
        () => [
          {
            type: 'SetRetention',
            retainBytes: draw.oneOf([null, 2000, 100_000]),
            retainSeconds: draw.oneOf([null, 1, 60]),
          },
        ],
      ],
      [4, () => [{ type: 'Query', table, at: draw.below(position + 1), limit: 3 }]],
      [3, () => [{ type: 'Query', table: draw.oneOf(['$timers', '$tenants']), limit: 20 }]],
      [1, () => [{ type: 'DeleteTenant' }, ...setUp(tenantId)]],
    ])
    .map((command) => ({ ...command, tenantId }));
}

/** What protocol version 4 added. */
function someRequestOfVersion4(draw: Draw): object[] {
  const tenantId = draw.oneOf(tenants);
  const runId = `run ${draw.below(4)}`;
  const words = () => many(1 + draw.below(3), () => draw.oneOf(['tea', 'TEAS', 'Straße', 'µ', 'x'])).join(' ');
  const move = (step: string, rest: object = {}) => ({ type: 'MoveTenant', move: '1'.repeat(32), step, ...rest });
  const command = draw.weighted<object>([
    [3, () => ({ type: 'CreateIndex', table, index: 'words', search: ['text'] })],
    [1, () => ({ type: 'DropIndex', index: 'words' })],
    [4, () => ({ type: 'InsertMany', table, rows: many(draw.oneOf([1, 60]), (n) => ({ n, text: words() })) })],
    [4, () => ({ type: 'Query', table, search: { index: 'words', text: words() }, limit: 5, offset: draw.below(2) })],
    [
      2,
      () => ({
        type: 'UpdateWhere',
        table,
        where: {},
        limit: 50,
        assign: { text: { concat: ['n', { value: words() }] } },
      }),
    ],
    [4, () => ({ type: 'StartAction', name: 'f', input: '', runId, attempts: 2, afterMs: draw.below(500) })],
    [2, () => ({ type: draw.oneOf(['RetryAction', 'CancelAction']), runId })],
    [3, () => ({ type: 'FreezeTenant', frozen: draw.chance(0.25) })],
    [2, () => move('begin', { cluster: 'b'.repeat(32), endpoints: ['ws://127.0.0.1:1'] })],
    [2, () => draw.oneOf([move('fence', { forMs: 300 }), move('cancel')])],
    [1, () => ({ type: 'Query', table: '$actions' })],
  ]);
  const ofCluster = [
    { type: 'RevokeTokens', subject: runId },
    { type: 'Query', tenantId: 0, table: '$moves' },
  ];
  return [{ ...command, tenantId }, ...(draw.chance(0.1) ? ofCluster : [])];
}

/** What protocol version 5 added. */
function someRequestOfVersion5(draw: Draw): object[] {
  const tenantId = draw.oneOf(tenants);
  const name = () => String(draw.below(4)).repeat(32);
  const search = { index: 'words', text: 'tea x', match: 'any' };
  return [
    draw.weighted<object>([
      [2, () => ({ type: 'SignOut', tenantId, subject: name() })],
      [2, () => ({ type: 'SignOut', tenantId, sessions: [name(), 'other'], ttlMs: 1000 })],
      [1, () => ({ type: 'RevokeTokens', subject: name(), forTenant: tenantId })],
      [
        2,
        () => ({
          type: 'StoreRelease',
          ifHead: draw.below(2),
          put: [{ name: name(), data: Uint8Array.of(1) }],
          remove: [name()],
        }),
      ],
      [
        4,
        () => ({
          type: 'Transaction',
          tenantId,
          commands: [someWrite(draw)],
          idempotencyId: name(),
          retryRejected: true,
        }),
      ],
      [1, () => ({ type: 'Query', tenantId, table, search, limit: 5 })],
    ]),
  ];
}

/** What protocol version 6 added. */
function someRequestOfVersion6(draw: Draw): object[] {
  const timer = `timer ${draw.below(3)}`;
  const keyed = () => ({ type: 'Publish', topic: 'a', message: 1, idempotencyId: `key ${draw.below(200)}` });
  const failing = { type: 'Delete', table, key: { id: -1 } };
  const carried = { lastIds: [[draw.oneOf([table, 'later']), 1 + draw.below(99)]], signOuts: [], revocations: [] };
  const tenantId = draw.oneOf(tenants);
  return draw
    .weighted<object[]>([
      [6, () => many(draw.oneOf([1, 2, 30]), keyed)],
      [2, () => [{ type: 'SetQuota', idempotencyWindow: draw.oneOf([4, 32]) }]],
      [3, () => [{ type: 'Schedule', timer, afterMs: 1, commands: [failing] }]],
      [2, () => [{ type: 'RetryTimer', timer }]],
      [2, () => [{ type: 'HoldWork', held: draw.chance(0.3) }]],
      [1, () => [{ type: 'CarryOver', ...carried }]],
      [1, () => [{ type: 'AlterTable', table, purge: true }]],
    ])
    .map((command) => ({ ...command, tenantId }));
}

function someKindOfRequest(draw: Draw, version: number): typeof someRequest {
  if (version >= 6 && draw.chance(0.3)) return someRequestOfVersion6;
  const newer = version >= 5 && draw.chance(0.4) ? someRequestOfVersion5 : someRequestOfVersion4;
  return version >= 4 && draw.chance(0.35) ? newer : someRequest;
}

/** What the primary logs about a caller with a token, whose keys have their own share from protocol version 6. */
function senderOf({ machine }: Side, request: AppliedRequest, subject: string) {
  const caller = { role: 'admin', tenantId: 'all', tables: null, issuer: null, subject };
  return machine.describeSender?.({ ...request, caller } as never, request.version);
}

function compare(release: Build, version: number, seed: number, seen: Set<string>): void {
  const draw = new Draw(seed);
  const [ours, theirs] = [new Side(currentBuild), new Side(release)];
  const { decodeOutcomes } = currentBuild.load('wire/index');
  let timestamp = 0;
  for (let op = 1; op <= opsPerHistory; op++) {
    const where = `seed ${seed}, op ${op}`;
    timestamp += draw.oneOf([1, 1000, 20_000, 400_000]);
    // The primary, which proposes due work, may run either release.
    const primary = draw.oneOf([ours, theirs]);
    const due = primary.machine.due?.(primary.state);
    const isDue = due != null && due.atUs <= timestamp && draw.chance(0.4);
    const some = someKindOfRequest(draw, version);
    const commands = op === 1 ? tenants.flatMap(setUp) : some(draw, ours.state.position);
    const body = isDue ? due.body : encodeCommands(commands as Command[]);
    const client = isDue ? systemClient : 'c'.repeat(32);
    const plain = {
      op,
      timestamp,
      client,
      session: 1,
      checksum: sha256Hasher(body),
      body,
      version,
    } as AppliedRequest;
    const sender = version >= 6 && !isDue ? senderOf(primary, plain, draw.oneOf(['ada', 'bob', 'eve'])) : undefined;
    const request = { ...plain, ...(sender && { sender }) };
    const { reply, compared } = ours.apply(request);
    expect(compared, where).toEqual(theirs.apply(request).compared);
    for (const outcome of unwrap(decodeOutcomes(reply)))
      seen.add(outcome.ok ? (isDue ? 'due' : 'ok') : outcome.error.code);
    if (op < opsPerHistory && !draw.chance(0.03)) continue;
    const checkpoint = theirs.checkpoint();
    expect(sha256Hasher(ours.checkpoint()), where).toBe(sha256Hasher(checkpoint));
    if (version >= 4) expect(ours.root(), where).toBe(theirs.root());
    ours.load(checkpoint);
  }
}

test.each(releases.filter(({ protocol }) => protocol >= 2))(
  'several tenants get the replies, hashes and checkpoints of release $name',
  (release) => {
    const seen = new Set<string>();
    const build = buildRelease(release);
    for (let seed = 1; seed <= histories; seed++) compare(build, release.protocol, seed, seen);
    const expected = ['ok', 'due', 'QuotaExceeded', 'PositionUnavailable', 'RowNotFound', 'DuplicateIdempotencyId'];
    if (release.protocol >= 4) expected.push('TenantFrozen', 'MoveConflict', 'IndexNotFound');
    if (release.protocol >= 5) expected.push('PreconditionFailed');
    expect([...seen]).toEqual(expect.arrayContaining(expected));
  },
);
