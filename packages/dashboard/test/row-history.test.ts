import { KimberliteError, type Watch } from '@kimberlite/client';
import { expect, it } from 'vitest';
import { readHistory } from '../src/app/data/row-history.ts';

const through = 7000;

/** A row that changes at every position, in a tenant that trims `trimmed` positions before each watch begins. */
function historyOf(trimmed: number) {
  let oldest = 0;
  const watch = async (_: unknown, from: number) => {
    oldest += trimmed;
    const resync = { code: 'Resync', message: 'gone', retryable: false, outcome: 'not-applied' } as const;
    if (from < oldest) throw new KimberliteError({ ...resync, details: { oldest } });
    const changes = Array.from({ length: through + 10 - from }, (_, i) => ({ position: from + i + 1 }));
    return { batches: () => [{ position: through + 10, changes }] } as unknown as Watch;
  };
  return readHistory({ watch }, { tenantId: 1, table: 't' }, through, new AbortController().signal);
}

it('keeps the newest changes up to the position, and counts the others', async () => {
  const { changes, omitted, from } = await historyOf(0);
  expect([changes[0]?.position, changes.length, omitted, from]).toEqual([through, 100, through - 100, 0]);
});

it('gets ahead of a history that is being trimmed, or finds none left', async () => {
  expect(await historyOf(50)).toMatchObject({ from: 207, omitted: through - 307 });
  expect(await historyOf(through)).toEqual({ from: through, changes: [], omitted: 0 });
});
