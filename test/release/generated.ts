import { sha256Hasher } from '@kimberlite/base';
import type { Command } from '@kimberlite/kernel';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { type Entry, show } from '../golden/golden-text.ts';
import type { Build } from './build.ts';

// Cases whose input is too large to store, needs exact timestamps, or never passes the SDK's validation. They run
// directly on the state machine, and the fixture holds only the last reply and the state hash. Do not change the inputs.

const at = { tenantId: 1, table: 't' };
const many = (length: number, make: (i: number) => object): object[] => Array.from({ length }, (_, i) => make(i));
const tenant = (tenantId: number) => ({ type: 'CreateTenant', tenantId, name: 'tenant' });
const columns = { id: 'int', n: 'int' };
const table = (name: string) => ({ type: 'CreateTable', tenantId: 1, table: name, columns, primaryKey: ['id'] });
const insert = (id: number) => ({ type: 'Insert', ...at, row: { id, n: id } });
const quota = (limits: object) => ({ type: 'SetQuota', tenantId: 1, ...limits });

const cases: Readonly<Record<string, readonly object[]>> = {
  'too many tenants': many(10_000, (i) => tenant(i + 2)),
  'too many tables': many(1024, (i) => table(`t${i}`)),
  'expensive query': [...many(50_001, insert), { type: 'Query', query: { ...at, where: { n: -1 } } }],
  'background index build': [...many(3000, insert), { type: 'CreateIndex', ...at, index: 'i', columns: ['n'] }],
  'byte quota': [quota({ quotaBytes: 1 }), insert(1)],
  'row quota': [quota({ quotaRows: 1 }), ...many(2, insert)],
  'table quota': [quota({ quotaTables: 1 }), table('other')],
  'rate quota': [quota({ quotaCommandsPerSecond: 1 }), ...many(3, insert)],
  'invalid tenant id': [tenant(-1)],
  'invalid name': [table('')],
};

const commandsPerRequest = 512;

export function runGeneratedCases(build: Build): Entry[] {
  const wire = build.load('wire/index');
  return Object.entries(cases).map(([name, commands]) => {
    const machine = wire.createKernelStateMachine();
    let state = machine.initial();
    let op = 0;
    const apply = (body: Uint8Array, client = 'c'.repeat(32)): Uint8Array => {
      op += 1;
      const request = { op, timestamp: op * 1000, client, session: 1, checksum: sha256Hasher(body), body, version: 1 };
      const applied = machine.apply(state, request as AppliedRequest);
      state = applied.state;
      return applied.reply;
    };
    const setup = [tenant(1), table('t'), ...commands.slice(0, -1)] as Command[];
    while (setup.length > 0) apply(wire.encodeCommands(setup.splice(0, commandsPerRequest)));
    const bytes = apply(wire.encodeCommands(commands.slice(-1) as Command[]));
    for (let work = machine.unfinished?.(state); work; work = machine.unfinished?.(state)) apply(work, systemClient);
    return { name, says: show({ op, stateHash: machine.stateHash(state), reply: wire.decodeOutcomes(bytes) }), bytes };
  });
}
