import { KimberliteError } from '@kimberlite/client';
import { expect, it } from 'vitest';
import { untilInterrupted } from '../src/commands/exec.ts';

const aborted = (outcome: 'not-applied' | 'unknown'): KimberliteError =>
  new KimberliteError({ code: 'Aborted', message: 'The caller aborted the call.', retryable: false, outcome });

it('reports the outcome of each command after Ctrl-C', async () => {
  const exec = (_: unknown, { signal }: { signal?: AbortSignal } = {}): Promise<never> =>
    new Promise((_resolve, reject) => {
      signal?.addEventListener('abort', () => reject(aborted('unknown')), { once: true });
    });
  const rows = untilInterrupted({ exec }, [{ type: 'Checkpoint' }, { type: 'Compact' }]);
  process.emit('SIGINT');
  const row = { ok: false, error: { code: 'Aborted', outcome: 'unknown' } };
  expect(await rows).toMatchObject([row, row]);
});
