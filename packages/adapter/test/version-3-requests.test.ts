import { clientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { type CommandInput, stateHash } from '@kimberlite/kernel';
import { decodeCommands, decodeOutcomes, encodeCommand, joinCommands } from '@kimberlite/wire';
import { chainCommand, encodeShapedCommand } from '@kimberlite/wire/client';
import { expect, test } from 'vitest';
import { createKernelStateMachine } from '../src/index.ts';

/** Applies a body as a primary, which has admitted it, or as a backup. */
function apply(packed: readonly Uint8Array[], version: number, isPrimary: boolean) {
  const machine = createKernelStateMachine();
  const body = joinCommands(packed);
  const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
  if (isPrimary) expect(machine.admit(body, from.checksum).ok).toBe(true);
  const applied = machine.apply(machine.initial(), { ...from, op: op(1), timestamp: timestamp(1), body, version });
  const outcomes = decodeOutcomes(applied.reply);
  const verdicts = outcomes.ok && outcomes.value.map((outcome) => outcome.ok || outcome.error.message);
  return { verdicts, replicated: [stateHash(applied.state), applied.storedReply ?? applied.reply] };
}

const create: CommandInput = { type: 'CreateTenant', tenantId: 1, name: 'one' };
const claim = encodeCommand({ type: 'ClaimKey', tenantId: 0, idempotencyId: 'key', fingerprint: 'a' });
const chained = chainCommand(encodeCommand(create));

test.each([1, 2, 3])('a primary and a backup agree on claims and chains under protocol version %i', (version) => {
  for (const packed of [claim, chained]) {
    const primary = apply([packed], version, true);
    expect(primary.replicated).toEqual(apply([packed], version, false).replicated);
    expect(primary.verdicts).toEqual([version === 3 || expect.stringContaining('which is not in force')]);
  }
});

test.each([
  [true, false],
  [false, false],
  [true, true],
  [false, true],
])(
  'only chained commands are rejected along with one that reached a shared limit (primary: %s, shaped: %s)',
  (isPrimary, isShaped) => {
    const encode = isShaped ? encodeShapedCommand : encodeCommand;
    const at = { tenantId: 1, table: 't' };
    const upsert = (text: string) => encode({ type: 'Upsert', ...at, row: { id: 1, text }, returning: true });
    const large = encode({ type: 'Update', ...at, key: { id: 1 }, set: { n: 1 }, returning: true });
    const packed = [
      encodeCommand(create),
      encodeCommand({
        type: 'CreateTable',
        ...at,
        columns: { id: 'int', text: 'text', n: 'int?' },
        primaryKey: ['id'],
      }),
      upsert('x'.repeat(250_000)),
      ...Array(4).fill(chainCommand(large)),
      ...[upsert(''), encodeCommand({ type: 'Query', ...at }), upsert('')].map(chainCommand),
      upsert(''),
      chainCommand(upsert('')),
    ];
    const refused = Array(4).fill(expect.stringContaining('shared limit'));
    expect(apply(packed, 3, isPrimary).verdicts).toEqual([...Array(6).fill(true), ...refused, true, true]);
  },
);

test('tools read a chained command like any other', () => {
  expect(decodeCommands(joinCommands([chained]))).toEqual({ ok: true, value: [create] });
});

const inTable = { tenantId: 1, table: 't' };
const long = { id: { in: Array.from({ length: 300 }, (_, i) => i) } };

test.each([
  { type: 'DeleteWhere', ...inTable, where: long },
  { type: 'UpdateWhere', ...inTable, where: { t: { some: {} } }, set: { n: 1 } },
  { type: 'Increment', ...inTable, key: { id: 1 }, add: { n: 1 }, where: long },
  { type: 'CreateProjection', ...inTable, projection: 'p', where: long, aggregates: { n: 'count' } },
  { type: 'AlterTable', ...inTable, add: { price: 'decimal?' } },
])('a primary and a backup agree on newer syntax inside a $type under protocol version 2', (command) => {
  const table = { type: 'CreateTable', ...inTable, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] };
  for (const commands of [[command], [create, table, command]]) {
    const packed = commands.map((each) => encodeCommand(each as CommandInput));
    const primary = apply(packed, 2, true);
    expect(primary.replicated).toEqual(apply(packed, 2, false).replicated);
    expect(primary.verdicts && primary.verdicts.at(-1)).toContain('which is not in force');
  }
});
