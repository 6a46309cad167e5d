import { z } from 'zod';
import { mutation, query } from '../define-functions.ts';
import type { Functions } from '../definition.ts';

// The application that a warm-up runs: lists of tasks. It uses the common methods of a table, and its tables stay
// small.

type SampleCall = readonly [name: string, input: object];

const lists = 8;

export const sampleSetUp = (tenantId: number): readonly object[] => [
  { type: 'CreateTenant', tenantId, name: 'warm-up' },
  {
    type: 'CreateTable',
    tenantId,
    table: 'lists',
    columns: { list: 'int', next: 'int', points: 'int', note: 'text' },
    primaryKey: ['list'],
  },
  {
    type: 'CreateTable',
    tenantId,
    table: 'tasks',
    columns: { list: 'int', task: 'int', owner: 'text', points: 'int', isDone: 'bool' },
    primaryKey: ['list', 'task'],
  },
  { type: 'CreateIndex', tenantId, table: 'tasks', index: 'by_owner', columns: ['owner', 'task'] },
  {
    type: 'InsertMany',
    tenantId,
    table: 'lists',
    rows: Array.from({ length: lists }, (_, list) => ({ list, next: 0, points: 0, note: 'note '.repeat(list * list) })),
  },
];

export const sampleFunctions = (): Functions => ({
  add: mutation(
    z.object({ list: z.int(), owner: z.string(), sizes: z.array(z.int()) }),
    ({ tx }, { list, owner, sizes }) => {
      for (const points of sizes) {
        const task = Number(tx.table('lists').get({ list })?.['next']);
        tx.table('lists').update({ list }, { next: task + 1 });
        tx.table('tasks').insert({ list, task, owner, points, isDone: false });
      }
      return sizes.length;
    },
  ),
  finish: mutation(z.object({ list: z.int() }), ({ tx }, { list }) => {
    tx.table('tasks').updateWhere({ list }, { isDone: true });
    const [sums] = tx.table('tasks').query({ where: { list }, aggregates: { total: { sum: 'points' } } }).rows;
    tx.table('lists').increment({ list }, { points: Number(sums?.['total']) });
  }),
  clear: mutation(z.object({ list: z.int() }), ({ tx }, { list }) => {
    const { rows } = tx
      .table('tasks')
      .query({ where: { list, task: { gte: 0 } }, select: ['task'], orderBy: ['task'], limit: 3 });
    for (const { task } of rows) tx.table('tasks').delete({ list, task: Number(task) });
    return { cleared: rows.length };
  }),
  newest: query(z.object({ list: z.int(), owner: z.string() }), ({ tx }, { list, owner }) => ({
    list: tx.table('lists').get({ list }),
    tasks: tx.table('tasks').query({ where: { owner }, orderBy: [{ column: 'task', direction: 'desc' }], limit: 2 })
      .rows,
  })),
});

const ownerAt = (step: number): string => `user ${step % 3}`;

export const sampleCalls = (step: number): readonly SampleCall[] => [
  ['add', { list: (step + 4) % lists, owner: ownerAt(step), sizes: [1, -step, 1000 * step] }],
  ['finish', { list: (step + 3) % lists }],
  ['clear', { list: step % lists }],
];

export const sampleQuery = (step: number): SampleCall => ['newest', { list: step % lists, owner: ownerAt(step) }];
