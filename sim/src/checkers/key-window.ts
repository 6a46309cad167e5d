import { isInForce } from '@kimberlite/base';
import { idempotencyAgeMaxUs, type Outcome } from '@kimberlite/kernel';
import { callerOfKey, keyCallers, keyTenant } from '../workloads/keyed-batches.ts';
import type { Checker, Fail } from './checker.ts';
import type { LedgerEntry, LedgerView } from './ledger.ts';

interface Arrival {
  /** How many keys had arrived before it: in all, and from its caller. */
  readonly number: number;
  readonly ownNumber: number;
  readonly position: number;
  readonly timestamp: number;
}

interface KeyedCommand {
  readonly tenantId?: number;
  readonly idempotencyId?: string;
  readonly idempotencyWindow?: number;
}

/**
 * A full idempotency window keeps a key until the window's number of newer keys has arrived. It also keeps an equal
 * part of that number for each caller, however many keys the others send, and holds at most twice the number in all.
 */
export function keyWindow(ledger: LedgerView, fail: Fail): Checker {
  const arrivals = new Map<string, Arrival>();
  const countOf = new Map<string, number>();
  let [limit, count] = [0, 0];
  /** The keys that had arrived when protocol version 7 came into force. Version 6 may have evicted any of them. */
  let earlier = 0;

  const checkForgotten = (key: string, first: Arrival): void => {
    const newer = count - first.number - 1;
    const ownNewer = (countOf.get(callerOfKey(key)) ?? 0) - first.ownNumber - 1;
    if (newer < limit) fail('key-window', `key ${key} is forgotten after ${newer} newer keys; the window has ${limit}`);
    else if (ownNewer < Math.floor(limit / keyCallers.length))
      fail('key-window', `a flood has evicted key ${key}, whose caller has only ${ownNewer} newer keys`);
  };

  const onKey = ({ request: { timestamp, version = 1 } }: LedgerEntry, key: string, outcome: Outcome): void => {
    if (!outcome.ok) return;
    const first = arrivals.get(key);
    if (outcome.isReplay) {
      if (outcome.position !== first?.position) fail('key-window', `key ${key} gets the outcome of another command`);
      return;
    }
    if (first !== undefined && first.number >= earlier && timestamp - first.timestamp <= idempotencyAgeMaxUs)
      checkForgotten(key, first);
    const ownNumber = countOf.get(callerOfKey(key)) ?? 0;
    arrivals.set(key, { number: count, ownNumber, position: outcome.position, timestamp });
    countOf.set(callerOfKey(key), ownNumber + 1);
    count += 1;
    if (!isInForce('whole-windows', version)) earlier = count;
  };

  ledger.onEntry((entry) => {
    entry.outcomes.forEach((outcome, index) => {
      const { tenantId, idempotencyId, idempotencyWindow } = (entry.commands[index] ?? {}) as KeyedCommand;
      if (tenantId !== keyTenant) return;
      limit = idempotencyWindow ?? limit;
      if (idempotencyId !== undefined) onKey(entry, idempotencyId, outcome);
    });
  });
  return {
    name: 'key-window',
    ended: ({ replicas }) => {
      for (const at = replicas[0]?.state.idempotency.ascend(); at?.key !== undefined; at.next()) {
        const { tenantId, outcomes } = at.value;
        if (tenantId === keyTenant && outcomes.size > 2 * limit)
          fail('key-window', `a window of ${limit} keys ends with ${outcomes.size}`);
      }
    },
  };
}
