import { toHex } from '@kimberlite/base';
import { readReleaseRow } from '@kimberlite/kernel';
import { releaseRowNames } from '../workloads/accounts.ts';
import type { Checker, Fail, World } from './checker.ts';
import type { LedgerView } from './ledger.ts';
import { followModel } from './follow-model.ts';
import type { Readable } from './reference.ts';

type Rows = ReadonlyMap<string, { readonly hex: string; readonly version: number }>;

/**
 * A StoreRelease takes effect exactly if it names the current version of `head`, and replicas store the bytes that it
 * has put.
 */
export function releases(world: Pick<World, 'flips'>, ledger: LedgerView, fail: Fail, readable: Readable): Checker {
  return followModel<Rows>(world, ledger, readable, {
    name: 'releases',
    initial: new Map(),
    apply: (rows, command, outcome) => {
      if (command.type !== 'StoreRelease' || !(outcome.ok || outcome.error.code === 'PreconditionFailed')) return rows;
      const [head, { position }] = [rows.get('head')?.version ?? 0, outcome];
      if (outcome.ok !== (command.ifHead === head)) {
        const verdict = outcome.ok ? 'stored' : 'rejected';
        fail(
          'releases',
          `at position ${position} a release for head ${command.ifHead} is ${verdict}; the head is ${head}`,
        );
      }
      if (!outcome.ok) return rows;
      const next = new Map(rows);
      for (const name of command.remove) next.delete(name);
      for (const { name, data } of command.put) next.set(name, { hex: toHex(data), version: position });
      return next;
    },
    compare: (rows, state, replica) => {
      for (const name of releaseRowNames) {
        const data = readReleaseRow(state, name);
        if ((data && toHex(data)) !== rows.get(name)?.hex)
          fail('releases', `at position ${state.position} replica ${replica} has the wrong row ${name} in $releases`);
      }
    },
  });
}
