import { createKernelStateMachine } from '@kimberlite/adapter';
import { clientId, err, ok, op, protocolVersion, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import type { CommandResult } from '@kimberlite/client/embedded';
import { decodeOutcomes, joinCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { type Answer, lengthOf, notApplied, retryHeaders, statusOf } from '../../node-base/src/answers.ts';
import { ClaimSupport } from '../src/http-api/claim-support.ts';
import { CommandQueue } from '../src/http-api/command-queue.ts';
import { exec } from '../src/http-api/exec.ts';
import { ExecResponse } from '../src/http-api/exec-response.ts';
import { ResponseBudget } from '../src/http-api/response-budget.ts';
import { Slots } from '../../node-base/src/slots.ts';
import { inputAccountOf, InputScheduler } from '../src/network/client/input-scheduler.ts';

// `/v1/exec` in front of the real state machine, without sockets or replication.

const notes = { tenantId: 1, table: 'notes' };
const insert = (id: number, text = '') => ({ type: 'Insert', ...notes, row: { id, text, n: 0 } });
const count = (id: number) => ({ type: 'Increment', ...notes, key: { id }, add: { n: 1 }, returning: true });
const read = (id: number) => ({ type: 'Query', ...notes, where: { id } });
const [small, large] = [1, 2];

const rowsOf = ({ chunks }: Answer) => JSON.parse(Buffer.concat(chunks).toString());
const verdicts = (answer: Answer): unknown[] =>
  rowsOf(answer).map((row) => row.error?.code ?? (row.isReplay ? 'replay' : 'ok'));

async function start(version = protocolVersion, budgetBytes = 1e9) {
  const machine = createKernelStateMachine();
  const cluster = { version, state: machine.initial(), batches: 0 };
  const budget = new ResponseBudget(budgetBytes);
  const calls: { packed: Uint8Array; settle: (result: CommandResult) => void }[] = [];
  const commit = (): void => {
    const batch = calls.splice(0);
    const body = joinCommands(batch.map(({ packed }) => packed));
    const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
    const when = { op: op(++cluster.batches), timestamp: timestamp(cluster.batches) };
    const { state, reply } = machine.apply(cluster.state, { ...from, ...when, body, version: cluster.version });
    cluster.state = state;
    const outcomes = decodeOutcomes(reply);
    for (const [i, outcome] of (outcomes.ok ? outcomes.value : []).entries()) {
      batch[i]?.settle(
        outcome.ok ? ok(outcome) : err({ ...outcome.error, outcome: 'not-applied', details: { ...outcome.error } }),
      );
    }
  };
  const send = ({ packed }) => new Promise((settle) => calls.push({ packed, settle }) === 1 && setImmediate(commit));
  const queue = new CommandQueue({ send, slots: new Slots(1), canChain: () => cluster.version > 2 });
  const post = (body: unknown, key?: string, resize: (bytes: number) => void = () => {}) =>
    new InputScheduler().run(
      inputAccountOf(undefined, 1),
      exec(Buffer.from(JSON.stringify(body)), key, {
        ...{ version: cluster.version, queue, budget, resize },
        deadlineMs: performance.now() + 60_000,
        supportsClaims: async () => cluster.version > 2,
      }),
    );
  await post([
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...notes, columns: { id: 'int', text: 'text', n: 'int' }, primaryKey: ['id'] },
    insert(small),
    insert(large, 'x'.repeat(200_000)),
  ]);
  const counted = async (id: number): Promise<number> => rowsOf(await post(read(id)))[0].result.rows[0].n;
  return { cluster, budget, post, counted };
}

test('commands that meet a shared limit are sent again, once and in order', async () => {
  const { post, counted } = await start();
  const mixed = Array.from({ length: 8 }, () => [count(large), count(small)]).flat();
  const reads = Array.from({ length: 8 }, () => [read(large), count(small)]).flat();
  for (const answer of await Promise.all([mixed, reads, mixed, ...mixed].map((body) => post(body)))) {
    const positions = rowsOf(answer).map(({ position }) => position);
    expect([answer.status, positions]).toEqual([200, positions.toSorted((a, b) => a - b)]);
  }
  expect([await counted(large), await counted(small)]).toEqual([24, 32]);
});

test('under protocol version 2, order is kept and single commands are still sent again', async () => {
  const { post } = await start(2);
  const singles = await Promise.all([...Array(7).fill(count(large)), count(small)].map((body) => post(body)));
  expect(new Set(singles.map(({ status }) => status))).toEqual(new Set([200]));
  const answer = await post([...Array(6).fill(count(large)), count(small)]);
  expect([verdicts(answer).slice(4), answer.headers]).toEqual([['ok', 'QuotaExceeded', 'ok'], { 'retry-after': '1' }]);
});

test('a short request does not wait for the end of a long one', async () => {
  const { cluster, post } = await start();
  const before = cluster.batches;
  const long = post(Array(40).fill(count(large)));
  await post(count(large));
  expect(cluster.batches - before).toBeLessThanOrEqual(3);
  await long;
});

test('unread responses stop commands that return rows, and every row reports its outcome', async () => {
  const { post, budget, counted } = await start(protocolVersion, 2_000_000);
  const resize = budget.open();
  const answer = await post([7, ...Array(40).fill(count(large)), 7], undefined, resize);
  expect(verdicts(answer)).toEqual([
    'InvalidCommand',
    ...Array(10).fill('ok'),
    ...Array(30).fill('Overloaded'),
    'InvalidCommand',
  ]);
  expect([answer.status, answer.headers]).toEqual([207, { 'retry-after': '1' }]);
  const statuses = [count(small), insert(3), Array(100).fill(insert(4))].map(async (body) => (await post(body)).status);
  expect(await Promise.all(statuses)).toEqual([503, 200, 503]);
  resize(0);
  expect([await counted(large), await counted(small)]).toEqual([10, 0]);
});

test('a full response stops at the first new command, and leaves out only replayed results', () => {
  const options = { count: 4, invalid: new Map(), budget: new ResponseBudget(1e9), resize: () => {}, bytesMax: 100 };
  const response = new ExecResponse(options);
  const next = { packed: new Uint8Array(), replyShare: 1, isQuery: false, hasId: true };
  const result = { row: { text: 'x'.repeat(100) } };
  const objections = [true, true, false].map((isReplay) => {
    response.add([ok({ ok: true, position: 1, op: 1, timestamp: 1, isReplay, result })]);
    return response.objection(next);
  });
  expect(objections).toMatchObject([null, null, { code: 'RequestTooLarge', outcome: 'not-applied' }]);
  const reserved = response.expectedBytes;
  const answer = response.finish(response.objection(next));
  expect(rowsOf(answer)).toMatchObject([{ result }, { ok: true, resultOmitted: true }, { result }, { ok: false }]);
  expect(lengthOf(answer)).toBeLessThanOrEqual(reserved);
});

test('a retry replays across the upgrade to protocol version 3, and finishes what had not run', async () => {
  const { cluster, post } = await start(2);
  const [whole, cut] = [
    [insert(10), insert(11)],
    [insert(20), insert(21)],
  ];
  await Promise.all([post(whole, 'whole'), post(cut[0], 'cut'), post(insert(30), 'single')]);
  cluster.version = 3;
  expect(verdicts(await post(whole, 'whole'))).toEqual(['replay', 'replay']);
  expect(verdicts(await post(cut, 'cut'))).toEqual(['replay', 'ok']);
  expect(verdicts(await post(cut, 'cut'))).toEqual(['replay', 'replay']);
  expect(verdicts(await post(insert(30), 'single'))).toEqual(['replay']);
  expect(verdicts(await post(cut, 'single'))).toEqual(['DuplicateIdempotencyId', 'DuplicateIdempotencyId']);
});

test('a retry after a rate limit runs the rest, whatever the order of its members', async () => {
  const { post } = await start();
  const quota = (quotaCommandsPerSecond: number | null) =>
    post({ type: 'SetQuota', tenantId: 1, quotaCommandsPerSecond });
  const body = [insert(10), insert(11)];
  await quota(1);
  expect(verdicts(await post(body, 'key'))).toEqual(['ok', 'QuotaExceeded']);
  expect(await post(insert(12))).toMatchObject({ status: 429, headers: { 'retry-after': '1' } });
  await quota(null);
  const reordered = body.map((command) => Object.fromEntries(Object.entries(command).reverse()));
  expect(verdicts(await post(reordered, 'key'))).toEqual(['replay', 'ok']);
});

test.each([
  ['QuotaExceeded', { scope: 'batch' }, 503, '1'],
  ['QuotaExceeded', { scope: 'heap' }, 503, '1'],
  ['QuotaExceeded', { scope: 'rate', retryAfterMs: 1001 }, 429, '2'],
  ['QuotaExceeded', { scope: 'tenant' }, 422, undefined],
  ['StateTransitionFailed', {}, 503, '1'],
  ['Timeout', { outcome: 'unknown' as const }, 504, undefined],
])('%s with %j has the status %i and Retry-After %s', (code, fields, status, seconds) => {
  const error = { ...notApplied(code, 'message', true), ...fields };
  expect([statusOf(error), retryHeaders(error)?.['retry-after']]).toEqual([status, seconds]);
});

test.each([
  ['another replica is ahead', [[2, 3], [3, 3], null], true],
  [
    'every member has been upgraded',
    [
      [2, 3],
      [2, 3],
    ],
    true,
  ],
  [
    'a member is older',
    [
      [2, 3],
      [2, 2],
    ],
    false,
  ],
  ['a member is down', [[2, 3], [2, 3], null], false],
  ['the primary is down', [null, [2, 3]], null],
])('a node under protocol version 2 decides on claims when %s', async (_, versions, verdict) => {
  const replicas = versions.map((row, replica) => ({
    replica,
    reachable: row !== null,
    versionInForce: row?.[0],
    versionNewest: row?.[1],
  }));
  const status = async () => ({ primary: 0, replicas });
  expect(await new ClaimSupport(() => 2).ask(status, 0, () => false)).toBe(verdict);
});

const hourIn = (timeZone: string) => ({
  datePart: [{ cast: [Date.UTC(2024, 6, 1, 12) * 1000, 'timestamp'] }, 'hour'],
  timeZone,
});
const assignHour = (zone: string) => ({
  type: 'UpdateWhere',
  ...notes,
  where: { id: small },
  assign: { n: hourIn(zone) },
});

test('a command may name a time zone wherever the SDK accepts one', async () => {
  const { post, counted } = await start();
  expect(verdicts(await post(assignHour('Europe/Berlin')))).toEqual(['ok']);
  expect(await counted(small)).toBe(14);
  const { tenantId, ...part } = assignHour('Asia/Tokyo');
  const body = [{ type: 'Transaction', tenantId, commands: [part] }, count(small)];
  expect(verdicts(await post(body, 'key'))).toEqual(['ok', 'ok']);
  expect(verdicts(await post(body, 'key'))).toEqual(['replay', 'replay']);
  expect(await counted(small)).toBe(22);
  const [answer] = rowsOf(await post({ ...read(small), computed: { hour: hourIn('America/New_York') } }));
  expect(answer.result.rows[0].hour).toBe(8);
});

test('an unknown time zone fails only its own command', async () => {
  const { post } = await start();
  const [first, second] = rowsOf(await post([assignHour('Europe/Nowhere'), count(small)]));
  expect(first.error).toMatchObject({ outcome: 'not-applied', message: expect.stringContaining('Europe/Nowhere') });
  expect(second.ok).toBe(true);
});

test('a body that its time zones make too large is refused whole', async () => {
  const { post, counted } = await start();
  expect((await post(Array.from({ length: 10_000 }, () => assignHour('Europe/London')))).status).toBe(413);
  expect(await counted(small)).toBe(0);
});
