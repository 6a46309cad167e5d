import { readFileSync } from 'node:fs';
import { clientId, op, sessionNumber, sha256Hasher, timestamp } from '@kimberlite/base';
import { readInternal, withVersion1Wording } from '@kimberlite/kernel';
import { decodeOutcomes, encodeCommands } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { buildProblem } from '../../kernel/src/rejections/build-problem.ts';
import {
  positionUnavailable,
  projectionNotReady,
  queryTooExpensive,
  tooFarBack,
} from '../../kernel/src/rejections/reject-query.ts';
import {
  quotaExceeded,
  tooManyDroppedColumns,
  tooManyIndexes,
  tooManyProjections,
  tooManyTables,
  tooManyTenants,
} from '../../kernel/src/rejections/reject-quota.ts';
import { rowTooLarge } from '../../kernel/src/rejections/reject-row.ts';
import { createKernelStateMachine } from '../src/index.ts';
import { version1Requests } from './version-1-requests.ts';

// Release 7291178 produced version-1-replies.txt from the same requests. Never regenerate it from current code.

test('version 1 replies and state have the released bytes', () => {
  const machine = createKernelStateMachine();
  let state = machine.initial();
  const lines = version1Requests(encodeCommands).flatMap((body, i) => {
    const from = { client: clientId('1'.repeat(32)), session: sessionNumber(1), checksum: sha256Hasher(body) };
    const applied = machine.apply(state, { ...from, op: op(i + 1), timestamp: timestamp(i + 1), body, version: 1 });
    state = applied.state;
    const outcomes = decodeOutcomes(applied.storedReply ?? applied.reply);
    if (!outcomes.ok) throw new Error(outcomes.error.message);
    const messages = outcomes.value.flatMap((outcome) => (outcome.ok ? [] : [outcome.error.message]));
    return [...messages, `reply ${sha256Hasher(applied.reply)} state ${machine.stateHash(state)}`];
  });
  expect(`${lines.join('\n')}\n`).toBe(readFileSync(new URL('version-1-replies.txt', import.meta.url), 'utf8'));
});

const at = { tenantId: 1, name: 't' };
const rows = { bound: 'rowsExaminedMax', limit: 9 } as const;
const tooLarge = 'for table "t" takes 9 bytes and may take 8; split it or keep large values elsewhere';

// These need too much data to provoke quickly.
test.each([
  ['the cluster has 9 tenants, the most it can; delete one first', tooManyTenants(9)],
  ['tenant 1 has 9 tables, the most it can; drop one first', tooManyTables(1, 9)],
  ['table "t" has 9 indexes, the most it can; drop one first', tooManyIndexes('t', 9)],
  ['table "t" has 9 projections, the most it can; drop one first', tooManyProjections('t', 9)],
  ['table "t" has had 9 columns, dropped ones included; copy its rows into a new table', tooManyDroppedColumns('t', 9)],
  ['projection "p" has not all rows yet; $projections says when', projectionNotReady('p', null)],
  ['projection "p" failed, drop it: why', projectionNotReady('p', 'why')],
  [`the schema ${tooLarge}`, rowTooLarge(at, 'schema', 9, 8)],
  [`the primary key ${tooLarge}`, rowTooLarge(at, 'primaryKey', 9, 8)],
  [
    'the tenant of table "t" has made more than 9 changes since then (rowsExaminedMax); ask for a later moment',
    tooFarBack(at, rows),
  ],
  [
    'the query on table "t" would look at more than 9 rows (rowsExaminedMax); create an index on (a, b), or wait until $indexes shows it as ready',
    queryTooExpensive(at, rows, ['a', 'b']),
  ],
  [
    'the query on table "t" would look at more than 9 characters of text (charactersExaminedMax); narrow it with a condition on the primary key or an indexed column; CreateProjection keeps counts and sums of many rows',
    queryTooExpensive(at, { ...rows, bound: 'charactersExaminedMax' }, []),
  ],
  [
    'the change log of this tenant goes back to position 5; ask for that or a later one, or keep more with SetRetention',
    positionUnavailable({ oldest: 5, newest: 9 }),
  ],
])('version 1 stores: %s', (message, error) => {
  expect(withVersion1Wording({ ok: false, error, position: 1 })).toMatchObject({ error: { message } });
});

test('an unknown internal command keeps its released text', () => {
  const read = readInternal({});
  expect(read.ok || withVersion1Wording({ ...read, position: 1 })).toMatchObject({
    error: { message: 'type: is no command of the cluster itself' },
  });
});

test('failed builds keep their released texts', () => {
  const index = { kind: 'index', name: 'i' } as const;
  const use = { usedBytes: 1, limitBytes: 2, neededBytes: 3 };
  const errors = [
    rowTooLarge(at, index, 9, 8),
    quotaExceeded({ scope: 'tenant', ...use }),
    quotaExceeded({ scope: 'cluster', ...use }),
  ];
  expect(errors.map((error) => buildProblem(index, error))).toEqual([
    `the key in index "i" ${tooLarge}`,
    'the tenant uses 1 of 2 bytes and this needs 3 more; delete rows or raise quotaBytes with SetQuota, then try again',
    'the cluster uses 1 of 2 bytes and this needs 3 more; delete rows or raise the budget with SetBudget, then try again',
  ]);
});
