import { clientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import { decodeOutcomes, decodeQueryAnswer, encodeCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeQuery } from '../../wire/src/client/commands.ts';
import { pack } from '../../wire/src/encoding/msgpack.ts';
import { createKernelStateMachine } from '../src/index.ts';
import { answerQuery } from '../src/state-machine/answer-query.ts';
import { eraseReply, restoreReply } from '../src/state-machine/stored-reply.ts';

const machine = createKernelStateMachine();

function apply(state: KernelState, version: number, ...commands: readonly object[]) {
  const body = encodeCommands(commands as never);
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  machine.admit(body, from.checksum);
  return machine.apply(state, { ...from, op: op(state.op + 1), timestamp: timestamp(state.op + 1), body, version });
}

const nest = (levels: number, wrap: (inner: unknown) => unknown, core: unknown): object =>
  (levels === 0 ? core : wrap(nest(levels - 1, wrap, core))) as object;

const at = { tenantId: 1, table: 't' };
const row = { id: 2n ** 60n, up: 2n ** 60n, data: Uint8Array.of(1), j: nest(32, (inner) => [inner], 'secret') };
const { state } = apply(
  machine.initial(),
  3,
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  {
    type: 'CreateTable',
    ...at,
    columns: { id: 'int', up: 'int', data: 'bytes', j: 'json' },
    primaryKey: ['id'],
    references: { parent: { columns: ['up'], table: 't' } },
  },
  { type: 'Insert', ...at, row },
);
const deepest = { ...at, ...nest(8, (t) => ({ with: { t } }), true) };
const rows = [nest(8, (inner) => ({ ...row, t: [inner] }), row)];

test('the deepest answer survives a read and a stored reply, until its tenant is deleted', () => {
  expect(decodeQueryAnswer(answerQuery(state, encodeQuery(deepest)))).toMatchObject({ value: { value: { rows } } });
  const asked = apply(state, 3, { type: 'Query', ...deepest });
  const stored = asked.storedReply ?? asked.reply;
  expect(decodeOutcomes(restoreReply(stored))).toMatchObject({ value: [{ result: { rows } }] });
  const erased = eraseReply(apply(asked.state, 3, { type: 'DeleteTenant', tenantId: 1 }).state, stored);
  expect([stored, erased].map((bytes) => Buffer.from(bytes).includes('secret'))).toEqual([true, false]);
});

test('an older version in the log names the version that is needed', () => {
  const { reply } = apply(machine.initial(), 2, { type: 'Query', ...deepest });
  const message = expect.stringMatching(/^with uses a feature that needs protocol version 3/);
  expect(decodeOutcomes(reply)).toMatchObject({ value: [{ error: { code: 'InvalidCommand', message } }] });
});

test('a malformed level is refused, and never throws', () => {
  const decode = (kind: unknown, value: unknown) =>
    decodeQueryAnswer(pack([['r'], [kind], [[value]], null, 1, 1, null]));
  expect(decode([['a'], ['int'], true], [[1]])).toMatchObject({ value: { value: { rows: [{ r: [{ a: 1 }] }] } } });
  for (const value of [null, 1, [1], [[1, 2]]]) expect(decode([['a'], ['int'], true], value).ok).toBe(false);
  expect(decode([['__proto__'], ['json'], false], [{}]).ok).toBe(false);
  const { part } = fc.letrec((tie) => ({
    part: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(null, true, false, 1, 'a', 'int'),
      fc.array(tie('part'), { maxLength: 3 }),
    ),
  }));
  const kind = fc.oneof(part, fc.tuple(fc.constant(['a']), fc.tuple(part), fc.boolean()));
  fc.assert(
    fc.property(kind, part, (given, value) => typeof decode(given, value).ok === 'boolean'),
    { seed: 38, numRuns: 1_000 },
  );
});
