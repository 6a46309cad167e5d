import { isDeepStrictEqual } from 'node:util';
import {
  clientId,
  concatBytes,
  op,
  replyBytesMax,
  sessionNumber,
  sha256Hasher,
  timestamp,
  toHex,
} from '@kimberlite/base';
import type { CommandInput, Outcome } from '@kimberlite/kernel';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { duplicateKey } from '../../kernel/src/rejections/reject-row.ts';
import { before, rejections } from '../../kernel/test/rejections.ts';
import { createKernelStateMachine } from '../src/index.ts';
import { pack, unpack } from '../../wire/src/encoding/msgpack.ts';
import { packStable } from '../../wire/src/encoding/stable-msgpack.ts';
import { encodeReply, restoreReply } from '../src/state-machine/stored-reply.ts';

type Requests = readonly (readonly CommandInput[])[];

function run(requests: Requests, version: (index: number) => number, machine = createKernelStateMachine()) {
  let state = machine.initial();
  const applied = requests.map((commands, i) => {
    const body = encodeCommands(commands);
    const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
    const result = machine.apply(state, {
      ...from,
      op: op(i + 1),
      timestamp: timestamp(i + 1),
      body,
      version: version(i),
    });
    state = result.state;
    return result;
  });
  const stored = applied.map(({ storedReply, reply }) => storedReply ?? reply);
  const replies = applied.map(({ reply }) => reply);
  const outcomes = replies.flatMap((reply) => {
    const decoded = decodeOutcomes(reply);
    if (!decoded.ok) throw new Error(decoded.error.message);
    return decoded.value;
  });
  return { stored, replies, outcomes, replicated: sha256Hasher(concatBytes([...stored, ...machine.encode(state)])) };
}

const batched = (commands: readonly CommandInput[]): Requests =>
  Array.from({ length: Math.ceil(commands.length / 500) }, (_, i) => commands.slice(i * 500, (i + 1) * 500));

/** Each rejection that needs little set-up, and its idempotent retry. */
const cases = Object.entries(rejections).flatMap(([type, provoked]) =>
  Object.entries(provoked)
    .filter(([, commands]) => commands.length < 50)
    .map(([code, commands]) => {
      const last = { ...commands.at(-1), ...(type !== 'Query' && { idempotencyId: 'ab'.repeat(16) }) } as CommandInput;
      return { name: `${type} ${code}`, requests: [...batched([...before, ...commands.slice(0, -1)]), [last], [last]] };
    }),
);

const table = { tenantId: 1, table: 't' };
const tableOf = (columns: Record<string, 'int' | 'text'>): CommandInput[] => [
  { type: 'CreateTenant', tenantId: 1, name: 'one' },
  { type: 'CreateTable', ...table, columns, primaryKey: ['id'] },
];
const failedBuild = batched([
  ...tableOf({ id: 'int', n: 'int' }),
  ...Array.from({ length: 3000 }, (_, id): CommandInput => ({ type: 'Insert', ...table, row: { id, n: id % 2999 } })),
  { type: 'CreateIndex', ...table, index: 'by_n', columns: ['n'], unique: true },
  ...Array.from({ length: 1500 }, (): CommandInput => ({ type: 'Delete', ...table, key: { id: -1 } })),
  { type: 'Query', query: { tenantId: 1, table: '$indexes' } },
]);

/** The versions count bytes differently. */
const withoutWording = (outcome: Outcome) =>
  outcome.ok
    ? outcome
    : { ...outcome, error: { ...outcome.error, message: '', reason: '', usedBytes: 0, neededBytes: 0 } };

test.each(cases)('$name has the same fields in both versions, and keeps its wording when repeated', ({ requests }) => {
  const released = run(requests, () => 1);
  const current = run(requests, () => 2);
  expect(current.outcomes.slice(-2).map(withoutWording)).toEqual(released.outcomes.slice(-2).map(withoutWording));
  expect(current.stored.map(restoreReply).map(toHex)).toEqual(current.replies.map(toHex));
  const upgradedBeforeRetry = run(requests, (i) => (i < requests.length - 1 ? 1 : 2));
  // A remembered rejection keeps its first position.
  const isRemembered = released.outcomes.at(-1)?.position === released.outcomes.at(-2)?.position;
  expect(upgradedBeforeRetry.outcomes.at(-1)).toEqual((isRemembered ? released : current).outcomes.at(-1));
});

afterEach(() => {
  vi.doUnmock('../../language/src/commands/stored-rejection.ts');
  vi.doUnmock('msgpackr/pack');
});

const otherBuilds = {
  'rewords every error': () =>
    vi.doMock('../../language/src/commands/stored-rejection.ts', async (load) => {
      const real = await load<typeof import('../../language/src/commands/stored-rejection.ts')>();
      const defineRejection: typeof real.defineRejection = (kind, build) =>
        real.defineRejection(kind, (...args) => ({ ...build(...args), message: 'reworded' }));
      return { ...real, defineRejection };
    }),
  'has a msgpackr that encodes differently': () =>
    vi.doMock('msgpackr/pack', async (load) => {
      const real = await load<typeof import('msgpackr/pack')>();
      class Packr extends real.Packr {
        constructor(options: object) {
          super({ ...options, variableMapSize: true });
        }
      }
      return { ...real, Packr };
    }),
};

test.each(Object.entries(otherBuilds))('a build that %s agrees in version 2', async (build, mock) => {
  vi.resetModules();
  mock();
  const other = await import('../src/state-machine/kernel-state-machine.ts');
  for (const { name, requests } of [...cases, { name: 'failed build', requests: failedBuild }]) {
    const agrees = (version: number) =>
      run(requests, () => version).replicated ===
      run(requests, () => version, other.createKernelStateMachine()).replicated;
    expect([agrees(1), agrees(2)], name).toEqual([build === 'rewords every error', true]);
  }
});

test('a failed background build keeps its released text', () => {
  const problem = 'unique index "by_n" of table "t" has n=0 already; change the value, or the other row first';
  expect(run(failedBuild, () => 2).outcomes.at(-1)).toMatchObject({ result: { rows: [{ problem }] } });
});

test('a reply with too many large keys keeps every code and drops the keys', () => {
  const id = 'x'.repeat(900);
  const insert: CommandInput = { type: 'Insert', ...table, row: { id } };
  const [rejected] = run([tableOf({ id: 'text' }), [insert], [insert]], () => 2).outcomes.slice(-1);
  expect(rejected).toMatchObject({ error: { key: { id } } });
  const error = duplicateKey({ tenantId: 1, name: 't' }, { id: id.repeat(10) }, 3);
  const { reply, storedReply } = encodeReply(
    Array.from({ length: 512 }, () => ({ ok: false, position: 4, error })),
    false,
  );
  expect(storedReply.length).toBeLessThan(replyBytesMax);
  expect(toHex(restoreReply(storedReply))).toBe(toHex(reply));
  const cut = {
    ok: false,
    position: 4,
    error: { ...error, key: {}, message: expect.stringContaining('(key omitted)') },
  };
  expect(decodeOutcomes(reply)).toEqual({ ok: true, value: new Array(512).fill(cut) });
});

test('the stable encoding decodes to the same values as that of msgpackr', () => {
  const edges = [5, 7, 8, 15, 16, 31, 32].flatMap((bits) => [-1, 0, 1].map((by) => 2 ** bits + by));
  const sized = fc.constantFrom(15, 16, 31, 32, 255, 256, 65_535, 65_536);
  const value = fc.oneof(
    fc.jsonValue({ stringUnit: 'binary', maxDepth: 4 }),
    fc.constant([...edges, ...edges.map((edge) => -edge)]),
    fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n),
    sized.map((size) => ['x'.repeat(size), new Uint8Array(size), new Array(size).fill(1)]),
  );
  fc.assert(
    fc.property(value, (one) => isDeepStrictEqual(unpack(packStable(one)), unpack(pack(one)))),
    { seed: 2, numRuns: 80 },
  );
});

test('the stored form of version 2 is fixed', () => {
  const all = cases.flatMap(({ requests }) => run(requests, () => 2).stored.slice(-2));
  expect(sha256Hasher(concatBytes(all))).toMatchInlineSnapshot(`"677f2bff2ae4b0553da30cc656a64e4f"`);
});
