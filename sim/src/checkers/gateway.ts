import { decodeValue } from '@kimberlite/client/internal';
import { returnedBy, type Row } from '@kimberlite/kernel';
import { actionTenants } from '../workloads/actions.ts';
import type { GatewayCall } from '../workloads/gateway-calls.ts';
import type { Noted } from '../workloads/gateway-functions.ts';
import type { Checker, Fail } from './checker.ts';
import type { Ledger } from './ledger.ts';

/** Every attempt of a started action makes this many equal mutations. */
const callsOfRun = 2;

function notedIn([row]: readonly Row[]): Noted | undefined {
  const value = row === undefined ? null : decodeValue(String(row['json']));
  return typeof value === 'object' && value !== null && 'note' in value ? (value as Noted) : undefined;
}

/**
 * Calls through a gateway run as their real callers and commit once, and each caller learns its own outcome. The
 * checkers of requests, replies, sessions and read confirmation see every delivery too.
 */
export function gateway(ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  /** The positions at which mutations have committed: by tenant, and by the id of their note. */
  const byTenant = new Map<number, number[]>();
  const byNote = new Map<string, number[]>();
  const notApplied = new Set<string>();

  const checkCaller = ({ note: { id, by, isPrivate, isOfRun }, seen }: Noted): void => {
    if (seen !== by) fail('callers', `call ${id} of ${by} has run as ${seen}`);
    if (isPrivate && !isOfRun && by.startsWith('visitor')) fail('callers', `a visitor has run private call ${id}`);
  };

  const checkNotApplied = (id: string): void => {
    if (notApplied.has(id) && byNote.has(id))
      fail('honest-outcomes', `call ${id} ended as not applied, but has position ${byNote.get(id)}`);
  };

  const onCommit = (tenantId: number, position: number, noted: Noted): void => {
    const { id, isOfRun } = noted.note;
    const [all, own] = [byTenant.get(tenantId) ?? [], byNote.get(id) ?? []];
    byTenant.set(tenantId, all);
    byNote.set(id, own);
    checkCaller(noted);
    if (own.push(position) > (isOfRun ? callsOfRun : 1))
      fail(isOfRun ? 'idempotency' : 'exactly-once', `call ${id} has committed at positions ${own.join(', ')}`);
    checkNotApplied(id);
    if (all.push(position) !== noted.count)
      fail('serializability', `call ${id} counts ${noted.count}, but is commit ${all.length} of its tenant`);
  };

  ledger.onEntry(({ commands, outcomes }) => {
    for (const [i, outcome] of outcomes.entries()) {
      const { tenantId = 0 }: { readonly tenantId?: number } = commands[i] ?? {};
      if (!outcome.ok || outcome.isReplay || !actionTenants.includes(tenantId)) continue;
      const noted = notedIn(returnedBy(outcome.result ?? null));
      if (noted !== undefined) onCommit(tenantId, outcome.position, noted);
    }
  });

  const gatewayCallEnded = ({ tenantId, note: { id }, repeats, floor, result }: GatewayCall): void => {
    if (result.type === 'failure') {
      // `not-applied` is final only without an idempotency key. With a key, another attempt may commit the call.
      if (result.failure.outcome === 'not-applied' && repeats === null) notApplied.add(id);
      return checkNotApplied(id);
    }
    const isQuery = result.type === 'answer';
    const { position } = isQuery ? result.answer : result.outcome;
    const noted = notedIn(isQuery ? result.answer.rows : returnedBy(result.outcome.result ?? null));
    const what = `call ${id} has ended at position ${position}`;
    if (noted?.note.id !== id) return fail('replies', `${what} with the result of ${noted?.note.id}`);
    checkCaller(noted);
    if (position < floor) fail('stale-read', `${what}, but began after a caller had seen position ${floor}`);
    if (!isQuery && byNote.get(id)?.[repeats ?? 0] !== position)
      fail('nothing-lost', `${what}, but the log has it at [${byNote.get(id) ?? ''}]`);
    const count = (byTenant.get(tenantId) ?? []).findLastIndex((each) => each <= position) + 1;
    if (noted.count !== count) fail('queries', `${what} with the count ${noted.count}, not ${count}`);
  };

  return { name: 'callers', gatewayCallEnded };
}
