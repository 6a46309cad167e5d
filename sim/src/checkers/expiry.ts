import type { WriteToLog } from '@kimberlite/kernel';
import { leaseTable } from '../workloads/leases.ts';
import type { Checker, Fail } from './checker.ts';
import type { LedgerView, LedgerEntry } from './ledger.ts';

interface Lease {
  /** Position at which it was taken. */
  readonly token: number;
  readonly expiresAt: number;
}

/** The fields of the workload's lease commands. */
interface LeaseCommand {
  readonly type?: string;
  readonly table?: string;
  readonly row?: { readonly id: number };
  readonly key?: { readonly id: number };
  readonly ttlMs?: number;
}

const isExpired = (effect: unknown): effect is WriteToLog =>
  typeof effect === 'object' && effect !== null && 'change' in effect && effect.change === 'expire';

/**
 * An independent model of leases, built from the commands alone. A lease has one holder at a time, and a later holder
 * has a greater token. A lease expires exactly once, at the first timer that fires at or after its expiry time. None
 * remains when the cluster is idle.
 */
export function expiry(ledger: LedgerView, fail: Fail): Checker {
  const leases = new Map<number, Lease>();
  let token = 0;

  const onCommand = (entry: LedgerEntry, index: number): void => {
    const { type, table, row, key, ttlMs = 0 }: LeaseCommand = entry.commands[index] ?? {};
    const id = row?.id ?? key?.id;
    if (table !== leaseTable || id === undefined) return;
    const position = entry.position + index;
    const held = leases.get(id);
    const where = `lease ${id} at position ${position}`;
    if (entry.outcomes[index]?.ok !== true) {
      if (type === 'Insert' && held === undefined) fail('expiry', `${where} is refused although it has no holder`);
      return;
    }
    if (type === 'Delete') return void leases.delete(id);
    const expiresAt = entry.request.timestamp + ttlMs * 1000;
    if (type === 'Update') {
      if (held === undefined) return fail('expiry', `${where} is renewed although it has no holder`);
      return void leases.set(id, { ...held, expiresAt });
    }
    if (held !== undefined) fail('expiry', `${where} is taken while the holder with token ${held.token} has it`);
    if (position <= token) fail('expiry', `${where} has a token below ${token}`);
    token = position;
    leases.set(id, { token, expiresAt });
  };

  const onTimer = ({ request: { op, timestamp }, effects }: LedgerEntry): void => {
    const expired = effects.filter(isExpired).filter(({ table }) => table === leaseTable);
    const gone = new Set(expired.map(({ before }) => Number(before?.cells[0])));
    for (const id of gone) {
      const lease = leases.get(id);
      if (lease === undefined) fail('expiry', `lease ${id} expires at op ${op} although it has no holder`);
      else if (lease.expiresAt > timestamp) {
        fail('expiry', `lease ${id} expires at op ${op}, ${lease.expiresAt - timestamp} microseconds early`);
      }
      leases.delete(id);
    }
    for (const [id, { expiresAt }] of leases) {
      if (expiresAt <= timestamp) fail('expiry', `lease ${id} remains at op ${op} although it is due to expire`);
    }
  };

  ledger.onEntry((entry) => {
    const isTimer = entry.commands.some((command) => (command as LeaseCommand).type === 'TimerFired');
    if (isTimer) return onTimer(entry);
    if (entry.effects.some(isExpired)) fail('expiry', `a row expires at op ${entry.request.op} without a timer`);
    entry.commands.forEach((_, index) => onCommand(entry, index));
  });

  return {
    name: 'expiry',
    ended: ({ replicas }) => {
      if (replicas.length === 0 || leases.size === 0) return;
      fail('expiry', `lease ${[...leases.keys()].join(', ')} still exists although the cluster is idle`);
    },
  };
}
