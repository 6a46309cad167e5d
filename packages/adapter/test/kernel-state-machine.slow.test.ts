import {
  type ClientId,
  concatBytes,
  type Op,
  replyBytesMax,
  protocolVersion,
  sha256Hasher,
  type SessionNumber,
  type Timestamp,
} from '@kimberlite/base';
import { type Command, type CommandInput, decode, encode, rowsExaminedMax } from '@kimberlite/kernel';
import { systemClient } from '@kimberlite/vsr';
import { decodeOutcomes, decodeQueryAnswer, encodeCommands, encodeQuery, joinCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

const machine = createKernelStateMachine();
type State = ReturnType<typeof machine.initial>;

const request = (op: number, body: Uint8Array) => ({
  op: op as Op,
  timestamp: (op * 1000) as Timestamp,
  client: '1'.repeat(32) as ClientId,
  session: 1 as SessionNumber,
  checksum: sha256Hasher(body),
  body,
});

const setUp: readonly CommandInput[] = [
  { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
  { type: 'CreateTable', tenantId: 1, table: 'patients', columns: { id: 'int', name: 'text?' }, primaryKey: ['id'] },
];

function outcomesOf(reply: Uint8Array) {
  const outcomes = decodeOutcomes(reply);
  if (!outcomes.ok) throw new Error(outcomes.error.message);
  return outcomes.value;
}

describe('the kernel over bytes', () => {
  it('applies admitted requests exactly like bytes that it has not seen', () => {
    const insert: Command = { type: 'Insert', tenantId: 1, table: 'patients', row: { id: 1, name: 'Ada' } };
    const query: Command = { type: 'Query', query: { tenantId: 1, table: 'patients' } };
    const bodies = [encodeCommands(setUp), encodeCommands([insert, query, insert, insert, query])];
    const run = (admits: boolean) => {
      const own = createKernelStateMachine();
      let state = own.initial();
      return bodies.map((body, i) => {
        if (admits) expect(own.admit(body, sha256Hasher(body)).ok).toBe(true);
        const applied = own.apply(state, request(i + 1, body));
        state = applied.state;
        return { reply: applied.reply, effects: applied.effects, hash: own.stateHash(state) };
      });
    };
    expect(run(true)).toEqual(run(false));
  });

  it('evicts the oldest admitted requests by their decoded size, however short their bodies are', () => {
    const own = createKernelStateMachine();
    // An empty list is one byte of the body, and many on the heap.
    const doc = new Array<[]>(100_000).fill([]);
    const body = encodeCommands([{ type: 'Insert', tenantId: 1, table: 'patients', row: { doc } }]);
    const requests = Array.from({ length: 20 }, (_, i) => ({
      ...request(i + 1, body),
      checksum: sha256Hasher(Uint8Array.of(i)),
    }));
    for (const { checksum } of requests) expect(own.admit(body, checksum).ok).toBe(true);
    // Under the newest version, a cached request is applied without reading its body.
    const remembered = requests.map((each) => {
      const [outcome] = outcomesOf(
        own.apply(own.initial(), { ...each, body: new Uint8Array(), version: protocolVersion }).reply,
      );
      return outcome?.ok === false && outcome.error.code === 'TenantNotFound';
    });
    expect(remembered).toEqual(requests.map((_, i) => i >= 4));
  });

  it('answers a retry with the same bytes after a restore from a checkpoint', () => {
    const row = { id: 1, name: `x${'\u{1f600}'.repeat(60)}` };
    const patients = { tenantId: 1, table: 'patients' } as const;
    const calls: readonly CommandInput[] = [
      { type: 'Insert', ...patients, row, idempotencyId: 'first' },
      { type: 'Insert', ...patients, row, idempotencyId: 'there already' },
      { type: 'Insert', ...patients, row: { id: 2, [row.name]: 1 }, idempotencyId: 'no such column' },
      { type: 'Update', ...patients, key: { id: 1 }, set: { name: 'b' }, ifVersion: 1, idempotencyId: 'too late' },
      { type: 'Delete', ...patients, key: { id: 7 }, idempotencyId: 'not there' },
      {
        type: 'Transaction',
        tenantId: 1,
        commands: [{ type: 'Insert', table: 'patients', row }],
        idempotencyId: 'all',
      },
    ];
    let state = machine.apply(machine.initial(), request(1, encodeCommands(setUp))).state;
    state = machine.apply(state, request(2, encodeCommands(calls))).state;
    const back = decode(encode(state));
    if (!back.ok) throw new Error(back.error);
    const again = encodeCommands(calls);
    expect(machine.apply(back.value, request(3, again)).reply).toEqual(machine.apply(state, request(3, again)).reply);
  });

  it('uses bounded memory for the cursors of answers that overflow a reply', () => {
    const patients = { tenantId: 1, table: 'patients' } as const;
    const name = '\u0000'.repeat(260_000);
    const inserts = [1, 2].map((id): CommandInput => ({ type: 'Insert', ...patients, row: { id, name } }));
    let state = machine.apply(machine.initial(), request(1, encodeCommands(setUp))).state;
    state = machine.apply(state, request(2, encodeCommands(inserts))).state;
    const query: CommandInput = { type: 'Query', ...patients, orderBy: ['name'], select: ['id'], limit: 1 };
    const before = process.memoryUsage().heapUsed;
    const { reply } = machine.apply(state, request(3, encodeCommands(new Array<CommandInput>(40).fill(query))));
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(400_000_000);
    const reason = `the outcomes of this request do not fit into a reply of ${replyBytesMax} bytes`;
    const error = { code: 'StateTransitionFailed', reason };
    expect(outcomesOf(reply)).toMatchObject(Array.from({ length: 40 }, () => ({ ok: false, error })));
  });

  it('lists the sessions of the replica beside its newest state', () => {
    const { state } = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    const ask = (query: object) => {
      const answer = decodeQueryAnswer(
        machine.query(machine.initial(), encodeQuery({ tenantId: 0, table: '$sessions', ...query }), {
          state,
          sessions: () =>
            [1, 2].map((session) => ({
              session,
              client: 'a',
              requestNumber: 3,
              lastOp: 7,
              lastAt: null,
              outcomes: 0,
              outcomeBytes: 0,
            })),
          latestUs: () => 0,
          examined: () => undefined,
        }),
      );
      if (!answer.ok) throw new Error(answer.error.message);
      return answer.value;
    };
    expect(ask({ where: { session: 2 }, select: ['session', 'lastOp'] })).toMatchObject({
      ok: true,
      value: { rows: [{ session: 2, lastOp: 7 }], position: 2 },
    });
    expect(ask({ tenantId: 1 })).toMatchObject({ ok: false, error: { code: 'InvalidCommand', path: 'tenantId' } });
  });

  it('accepts internal commands from the log, and never from a client', () => {
    for (const type of ['TimerFired', 'ContinueWork']) {
      const body = encodeCommands([{ type } as never]);
      expect(machine.admit(body, sha256Hasher(body)).ok).toBe(false);
      const state = machine.initial();
      const asked = machine.apply(state, request(1, body));
      expect(outcomesOf(asked.reply)).toMatchObject([{ ok: false, error: { code: 'InvalidCommand' } }]);
      const own = machine.apply(state, { ...request(1, body), client: systemClient });
      expect(outcomesOf(own.reply)).toMatchObject([{ ok: true, position: 1 }]);
    }
    const strange = machine.apply(machine.initial(), { ...request(1, encodeCommands(setUp)), client: systemClient });
    expect(outcomesOf(strange.reply).map(({ ok }) => ok)).toEqual([false, false]);
  });

  it('makes an op a checkpoint op when a Checkpoint runs, and not when one is repeated', () => {
    const insert: CommandInput = { type: 'Insert', tenantId: 1, table: 'patients', row: { id: 1 } };
    let state = machine.apply(machine.initial(), request(1, encodeCommands(setUp))).state;
    let op = 1;
    const run = (...commands: readonly CommandInput[]) => {
      op += 1;
      const applied = machine.apply(state, request(op, encodeCommands(commands)));
      state = applied.state;
      const flushes = applied.effects.filter((effect) => (effect as { type: string }).type === 'FlushToDisk');
      return { checkpoint: applied.checkpoint, flushes };
    };
    const none = { checkpoint: undefined, flushes: [] };
    const once = { type: 'Checkpoint', idempotencyId: 'once' } as const;
    expect(run(insert)).toEqual(none);
    expect(run(once)).toEqual({ checkpoint: true, flushes: [{ type: 'FlushToDisk', op: 3, position: 4 }] });
    expect(run(once)).toEqual(none);
    expect(run({ type: 'Compact' })).toEqual(none);
    expect(run(insert, { type: 'Checkpoint' }, insert)).toMatchObject({ checkpoint: true, flushes: [{ op: 6 }] });
  });

  it('reports the work of a query, and uses the latest possible time to detect a future moment', () => {
    const rows: CommandInput[] = Array.from({ length: 300 }, (_, id) => ({
      type: 'Insert',
      tenantId: 1,
      table: 'patients',
      row: { id },
    }));
    const { state } = machine.apply(machine.initial(), request(1, encodeCommands([...setUp, ...rows])));
    const ask = (query: object) => {
      let entries = 0;
      const body = encodeQuery({ tenantId: 1, table: 'patients', ...query });
      const present = {
        state,
        sessions: () => [],
        latestUs: () => 5_000,
        examined: (some: number) => (entries += some),
      };
      const answer = decodeQueryAnswer(machine.query(state, body, present));
      if (!answer.ok) throw new Error(answer.error.message);
      return { entries, answer: answer.value };
    };
    const scan = ask({ where: { name: 'x' } });
    expect(scan.entries).toBeGreaterThanOrEqual(50);
    expect(scan.answer).not.toHaveProperty('value.plan');
    expect(ask({ where: { name: 'x' }, explain: true })).toMatchObject({
      entries: scan.entries,
      answer: { value: { plan: { examined: 300 } } },
    });
    expect(ask({ where: { id: 1 } }).entries).toBeLessThan(30);
    expect(ask({ at: { timestamp: 5_000 } }).answer).toMatchObject({ ok: true, value: { position: 302 } });
    expect(ask({ at: { timestamp: 5_001 } }).answer).toMatchObject({ error: { code: 'PositionUnavailable' } });
  });

  it('reports enough work to end a slice for a query with long texts or long operands', () => {
    const patients = { tenantId: 1, table: 'patients' } as const;
    const inserts = Array.from({ length: 30 }, (_, id): CommandInput => ({ type: 'Insert', ...patients, row: { id } }));
    const name = 'x'.repeat(260_000);
    const updates = inserts.map((_, id) =>
      encodeCommands([{ type: 'Update', ...patients, key: { id }, set: { name } }]),
    );
    let state = machine.initial();
    for (const [i, body] of [encodeCommands([...setUp, ...inserts]), ...updates].entries())
      state = machine.apply(state, request(i + 1, body)).state;
    const entriesOf = (query: object): number => {
      let entries = 0;
      const examined = (some: number) => (entries += some);
      const present = { state, sessions: () => [], latestUs: () => 0, examined };
      machine.query(state, encodeQuery({ ...patients, ...query }), present);
      return entries;
    };
    const enough = 9_000;
    expect(entriesOf({ orderBy: ['name'], limit: 1 })).toBeGreaterThan(enough);
    expect(entriesOf({ at: { position: 40 }, aggregates: { last: { max: 'name' } } })).toBeGreaterThan(1_000);
    expect(entriesOf({ where: { id: 1, name: { in: new Array(200).fill('y'.repeat(5_000)) } } })).toBeGreaterThan(
      enough,
    );
    expect(entriesOf({ where: { id: 1 }, select: ['id'] })).toBeLessThan(30);
  });

  it('pages an answer whose rows are larger in a reply than in the state', () => {
    const doc = Array.from({ length: 20_000 }, (_, i) => ((i % 9) + 1) / 10);
    const create = { type: 'CreateTable', tenantId: 1, table: 'docs', primaryKey: ['id'] } as const;
    let { state } = machine.apply(
      machine.initial(),
      request(1, encodeCommands([...setUp, { ...create, columns: { id: 'int', doc: 'json' } }])),
    );
    const ids = Array.from({ length: 14 }, (_, id) => id);
    for (const id of ids) {
      const insert = encodeCommands([{ type: 'Insert', tenantId: 1, table: 'docs', row: { id, doc } }]);
      state = machine.apply(state, request(id + 2, insert)).state;
    }
    const present = { state, sessions: () => [], latestUs: () => 0, examined: () => undefined };
    const seen: unknown[] = [];
    let cursor: string | undefined;
    do {
      const body = encodeQuery({ tenantId: 1, table: 'docs', ...(cursor !== undefined && { cursor }) });
      const page = decodeQueryAnswer(machine.query(state, body, present));
      if (!page.ok || !page.value.ok) throw new Error(JSON.stringify(page));
      seen.push(...page.value.value.rows.map((row) => row['id']));
      cursor = page.value.value.cursor;
    } while (cursor !== undefined);
    expect(seen).toEqual(ids);
  });

  it('decodes a state from pieces of any size', () => {
    const insert: CommandInput = { type: 'Insert', tenantId: 1, table: 'patients', row: { id: 1, name: 'Ada' } };
    const { state } = machine.apply(machine.initial(), request(1, encodeCommands([...setUp, insert])));
    const bytes = concatBytes([...machine.encode(state)]);
    for (const size of [1, 7, bytes.length]) {
      const decoder = machine.decoder();
      for (let at = 0; at < bytes.length; at += size) expect(decoder.push(bytes.subarray(at, at + size)).ok).toBe(true);
      const back = decoder.finish();
      expect(back.ok && machine.stateHash(back.value)).toBe(machine.stateHash(state));
    }
    expect(machine.decoder().push(Uint8Array.of(9, 0, 0, 0, 0, 0, 0, 0, 0)).ok).toBe(false);
  });

  it('the state keeps no view of the bytes of a request', () => {
    const table = { columns: { id: 'int', data: 'bytes' }, primaryKey: ['id'] } as const;
    const create: CommandInput = { type: 'CreateTable', tenantId: 1, table: 'blobs', ...table };
    const insert: Command = {
      type: 'Insert',
      tenantId: 1,
      table: 'blobs',
      row: { id: 1, data: new Uint8Array([1, 2, 3]) },
    };
    const body = new Uint8Array(encodeCommands([...setUp, create, insert]));
    const { state } = machine.apply(machine.initial(), request(1, body));
    body.fill(0xff);
    const answer = decodeQueryAnswer(machine.query(state, encodeQuery({ tenantId: 1, table: 'blobs' })));
    expect(answer).toMatchObject({
      ok: true,
      value: { ok: true, value: { rows: [{ id: 1, data: new Uint8Array([1, 2, 3]) }] } },
    });
  });

  it('applies a batch, replies to each command, and answers from any state it had', () => {
    const before = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    const row = { id: 2n ** 60n, name: 'Ada' };
    const insert: Command = { type: 'Insert', tenantId: 1, table: 'patients', row };
    const after = machine.apply(before.state, request(2, encodeCommands([insert, insert])));
    expect(outcomesOf(after.reply)).toMatchObject([
      { ok: true, position: 3, op: 2, timestamp: 2000 },
      { ok: false, position: 4, error: { code: 'DuplicateKey' } },
    ]);
    expect(after.effects).toMatchObject([{ type: 'WriteToLog', position: 3, change: 'insert' }]);
    expect(machine.position(after.state)).toBe(4);
    const all = encodeQuery({ tenantId: 1, table: 'patients' });
    expect(decodeQueryAnswer(machine.query(before.state, all))).toMatchObject({ value: { value: { rows: [] } } });
    expect(decodeQueryAnswer(machine.query(after.state, all))).toMatchObject({
      value: { value: { rows: [row], types: { id: 'int', name: 'text' }, position: 4, timestamp: 2000 } },
    });
    expect(machine.stateHash(after.state)).not.toBe(machine.stateHash(before.state));
  });

  it('gives the same state however commands are cut into requests', () => {
    const inserts: CommandInput[] = Array.from({ length: 300 }, (_, id) => ({
      type: 'Insert',
      tenantId: 1,
      table: 'patients',
      row: { id: id % 20, name: `n${id}` },
    }));
    const all = [...setUp, ...inserts];
    const whole = machine.apply(machine.initial(), request(1, encodeCommands(all))).state;
    let state: State = machine.initial();
    for (const command of all) state = machine.apply(state, request(1, encodeCommands([command]))).state;
    expect(machine.stateHash(state)).toBe(machine.stateHash(whole));
    expect(machine.position(state)).toBe(all.length);
  });

  it('an empty batch changes nothing, and an unreadable one takes one position', () => {
    const { state } = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    const nothing = machine.apply(state, request(2, joinCommands([])));
    expect(machine.position(nothing.state)).toBe(2);
    expect(outcomesOf(nothing.reply)).toEqual([]);
    const garbage = machine.apply(state, request(2, Uint8Array.of(0xc1)));
    expect(machine.position(garbage.state)).toBe(3);
    expect(outcomesOf(garbage.reply)).toMatchObject([{ ok: false, position: 3, error: { code: 'InvalidCommand' } }]);
  });

  it('an invalid command among valid ones takes a position and changes nothing else', () => {
    const bad = { type: 'Explode' } as unknown as CommandInput;
    const [tenant, table] = setUp as [CommandInput, CommandInput];
    const { state, reply } = machine.apply(machine.initial(), request(1, encodeCommands([tenant, bad, table])));
    expect(outcomesOf(reply)).toMatchObject([
      { ok: true, position: 1 },
      { ok: false, position: 2, error: { code: 'InvalidCommand' } },
      { ok: true, position: 3 },
    ]);
    expect(machine.position(state)).toBe(3);
  });

  it('never throws on arbitrary bytes, as a request or as a query', () => {
    const { state } = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        const applied = machine.apply(state, request(2, bytes));
        expect(machine.position(applied.state)).toBeGreaterThanOrEqual(2);
        expect(decodeOutcomes(applied.reply).ok).toBe(true);
        expect(decodeQueryAnswer(machine.query(state, bytes)).ok).toBe(true);
      }),
      { numRuns: 3000 },
    );
    fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        const body = encodeQuery(value as never);
        expect(decodeQueryAnswer(machine.query(state, body)).ok).toBe(true);
        machine.apply(state, request(2, encodeCommands([value as never])));
      }),
      { numRuns: 2000 },
    );
  });

  it('the queries of one request share the limit of a single query', () => {
    let { state } = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    for (let batch = 0; batch < 8; batch++) {
      const rows: CommandInput[] = Array.from({ length: 400 }, (_, i) => ({
        type: 'Insert',
        tenantId: 1,
        table: 'patients',
        row: { id: batch * 400 + i, name: 'n'.repeat(500) },
      }));
      ({ state } = machine.apply(state, request(2 + batch, encodeCommands(rows))));
    }
    const wide: CommandInput = { type: 'Query', tenantId: 1, table: 'patients', limit: 10_000 };
    const narrow: CommandInput = { type: 'Query', tenantId: 1, table: 'patients', where: { id: 7 } };
    const write: CommandInput = { type: 'Delete', tenantId: 1, table: 'patients', key: { id: 7 } };
    const many = machine.apply(state, request(20, encodeCommands([wide, narrow, wide, wide, write, narrow])));
    expect(many.reply.length).toBeLessThanOrEqual(replyBytesMax);
    const outcomes = outcomesOf(many.reply);
    expect(outcomes.map(({ ok }) => ok)).toEqual([true, true, true, false, true, false]);
    expect(outcomes[1]).toMatchObject({ result: { rows: [{ id: 7 }] } });
    expect(outcomes[1]).not.toHaveProperty('result.plan');
    expect(outcomes[3]).toMatchObject({ error: { code: 'StateTransitionFailed', retryable: true } });
    const scan: CommandInput = { type: 'Query', tenantId: 1, table: 'patients', where: { name: 'x' }, explain: true };
    const scans = outcomesOf(machine.apply(state, request(20, encodeCommands(Array(512).fill(scan)))).reply);
    expect(scans[0]).toMatchObject({ ok: true, result: { rows: [], plan: { access: 'scan', examined: 3_200 } } });
    expect(scans.filter(({ ok }) => ok).length).toBeLessThan(20);
    expect(scans).toHaveLength(512);
  });

  it('the queries of all requests in one op share the same limit', () => {
    let { state } = machine.apply(machine.initial(), request(1, encodeCommands(setUp)));
    const rows: CommandInput[] = Array.from({ length: 500 }, (_, id) => ({
      type: 'Insert',
      tenantId: 1,
      table: 'patients',
      row: { id },
    }));
    ({ state } = machine.apply(state, request(2, encodeCommands(rows))));
    const scan: CommandInput = { type: 'Query', tenantId: 1, table: 'patients', where: { name: 'x' } };
    const answered = (op: number): boolean => {
      const applied = machine.apply(state, request(op, encodeCommands([scan])));
      ({ state } = applied);
      return outcomesOf(applied.reply)[0]?.ok === true;
    };
    const ofOneOp = Array.from({ length: 200 }, () => answered(3));
    expect(ofOneOp.indexOf(false)).toBe(Math.ceil((rowsExaminedMax + 1) / (rows.length + 1)));
    expect(ofOneOp.at(-1)).toBe(false);
    expect(answered(4)).toBe(true);
  });
});
