import { createKernelStateMachine } from '@kimberlite/adapter';
import { type ClientId, type Op, type SessionNumber, sha256Hasher, type Timestamp } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { encodeChangeFilter, encodeCommands, encodeQuery } from '../src/index.ts';
import { pack, unpack } from '../src/encoding/msgpack.ts';

// Names that are special to JavaScript or to msgpackr. Every replica applies the same log, so a command that throws
// would crash all of them, and again at every restart.

const at = { tenantId: 1, table: 'cars' } as const;
const columns = {
  id: 'int',
  constructor: 'text?',
  toJSON: 'json?',
  valueOf: 'text?',

  hasOwnProperty: 'json?',
};

function machineWith(...bodies: readonly Uint8Array[]) {
  const machine = createKernelStateMachine();
  let state = machine.initial();
  for (const [i, body] of bodies.entries()) {
    const checksum = sha256Hasher(body);
    expect(machine.admit(body, checksum)).toMatchObject({ ok: true });
    const op = (i + 1) as Op;
    const request = { op, timestamp: (1000 * op) as Timestamp, session: 1 as SessionNumber, checksum, body };
    state = machine.apply(state, { ...request, client: '1'.repeat(32) as ClientId }).state;
  }
  return { machine, state };
}

test('rows with special member names can be written, watched and queried, also in the log', () => {
  const json = { constructor: 1, toJSON: 1, valueOf: null };
  const row = { id: 1, constructor: 'Ferrari', toJSON: json, valueOf: 'x', hasOwnProperty: json };
  const { machine, state } = machineWith(
    encodeCommands([
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      { type: 'CreateTable', ...at, columns, primaryKey: ['id'] } as never,
    ]),
    encodeCommands([{ type: 'Insert', ...at, row } as never]),
    encodeCommands([{ type: 'Query', ...at } as never]),
  );
  expect(unpack(machine.query(state, encodeQuery(at)))).toMatchObject({ ok: true });
  const watch = machine.watch(encodeChangeFilter({ tenantId: 1, table: null }));
  expect(watch.ok && watch.value.next(state, { through: 0, taken: 0 })).toBeTruthy();
});

test('encodes a map with more members than msgpackr supports by default', () => {
  const wide = Object.fromEntries(Array.from({ length: 66_000 }, (_, i) => [`m${i}`, i]));
  expect(unpack(pack(wide))).toEqual({ ok: true, value: wide });
});
