import { assert } from '@kimberlite/base';
import {
  applyBatch,
  ChangeReading,
  type CommandInput,
  initialState,
  type KernelState,
  type Row,
  type Where,
} from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { accept } from '../../kernel/test/arbitrary.ts';
import { encodeChangeFilter, encodeChanges } from '../../wire/src/client/changes.ts';
import { changeFeed } from '../src/state-machine/kernel-change-feed.ts';

const at = { tenantId: 1, table: 'items' } as const;
const beginning = { through: 0, taken: 0 };
const insert = (row: Row): CommandInput => ({ type: 'Insert', ...at, row });
const alter = (how: object): CommandInput => ({ type: 'AlterTable', ...at, ...how });

function after(start: KernelState, inputs: readonly CommandInput[]): KernelState {
  return inputs.reduce((state, input) => {
    const position = state.position + 1;
    const origin = { position, op: position, timestamp: position, session: 7, version: 4 };
    return applyBatch(state, [{ command: accept(input), ...origin }]).state;
  }, start);
}

const filled = (): KernelState =>
  after(initialState(), [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', k: 'text', n: 'int' }, primaryKey: ['id'] },
    insert({ id: 1, k: '10', n: 1 }),
    insert({ id: 2, k: '2', n: 2 }),
  ]);

/** Returns a function that lists the ids that a watch from 0 receives, both alone and through a routing. */
function watching(where: Where): (state: KernelState) => unknown[] {
  const reading = new ChangeReading({ ...at, where });
  const reader = changeFeed.watch(encodeChangeFilter({ ...at, where }));
  assert(reader.ok, 'the filter is valid');
  const routing = changeFeed.routing(reader.value);
  routing.add(reader.value);
  return (state) => {
    const read = reading.next(state, beginning);
    const changes = read.type === 'changes' ? read.changes : [];
    const route = routing.slice(state, beginning)?.route();
    let step = route?.next();
    while (step?.done === false) step = route?.next();
    const body = step?.value.get(reader.value)?.(beginning)?.body;
    expect(body).toEqual(changes.length === 0 ? undefined : encodeChanges(changes));
    return changes.map((change) => (change.after ?? change.before)?.['id'] ?? change.change);
  };
}

const rename = alter({ rename: { k: 'key' } });
const add = alter({ add: { tag: { type: 'text', default: 'old' } } });
const toDecimal = alter({ change: { k: { type: 'decimal' } } });
const recreate: CommandInput[] = [
  { type: 'DropTable', ...at },
  { type: 'CreateTable', ...at, columns: { id: 'int', key: 'text', n: 'int' }, primaryKey: ['id'] },
  insert({ id: 3, key: '2', n: 2 }),
];

test.each<[string, CommandInput[], Where, unknown[]]>([
  ['a rename', [rename, insert({ id: 3, key: '2', n: 3 })], { key: '2' }, [2, 3]],
  ['two renames', [rename, alter({ rename: { key: 'code' } })], { code: { prefix: '1' } }, [1]],
  ['an added column', [add, alter({ change: { tag: { default: 'new' } } })], { tag: 'old', n: 1 }, [1]],
  ['an added column in an alternative', [add], { or: [{ tag: 'other' }, { n: 2 }] }, [2]],
  ['an added column with another value', [add], { tag: 'other' }, []],
  ['a new type', [alter({ change: { n: { type: 'text' } } })], { n: { prefix: '2' } }, [2]],
  ['a new type with another order', [toDecimal], { k: { gt: '9' } }, [1]],
  ['a new type with other equal values', [toDecimal], { k: '2.0' }, [2]],
  [
    'a new type that cannot hold a deleted value',
    [insert({ id: 3, k: 'x', n: 3 }), { type: 'Delete', ...at, key: { id: 3 } }, toDecimal, rename],
    { key: { gt: 9 } },
    [1],
  ],
  ['the reuse of a name', [rename, alter({ add: { k: 'text?' } })], { k: '2' }, [2]],
  ['a new table with another column', recreate, { key: '2' }, ['drop', 3]],
  ['a new table with the same column', recreate, { n: 2 }, [2, 'drop', 3]],
])('a filter selects among the changes before %s', (_, commands, where, ids) => {
  const state = filled();
  const seenEarlier = watching(where);
  seenEarlier(state);
  const altered = after(state, commands);
  expect(watching(where)(altered)).toEqual(ids);
  expect(seenEarlier(altered)).toEqual(ids);
});
