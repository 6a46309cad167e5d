import type { Transaction } from '@kimberlite/language';
import { Digest, PackedWriter, zeroDigest } from '@kimberlite/language/packed';

// After a restore from a backup, a timer may run a second time, at another time and position. The actions that it
// starts must then get the same run ids, so that an external service can recognise the repeat. The ids therefore depend
// only on the timer's due time and its origin, which identifies the timer.
//
// An origin is `ID@BASE`, and due times are counted from BASE. A timer that a client has set stores no origin, because
// its name and `scheduledAt` identify it. A timer that another timer or an action has set gets new times when that
// creator runs again. Its ID is therefore derived from the creator, and its BASE is its own first due time.

const input = new PackedWriter(256);
const hash = new Digest();

function hashOf(...parts: readonly (string | number)[]): string {
  input.reset().plain(parts);
  input.hash(hash, zeroDigest);
  return hash.hex();
}

interface DueTime {
  readonly tenantId: number;
  readonly timer: string;
  readonly scheduledAt: number;
  readonly dueAt: number;
}

export const defaultOrigin = ({ timer, scheduledAt }: Pick<DueTime, 'timer' | 'scheduledAt'>): string =>
  `${hashOf(timer, scheduledAt)}@0`;

/** Completes a Schedule's `origin` to the form `ID@BASE`. An origin that comes from an export already has its base. */
export const completeOrigin = (origin: string, base: number): string =>
  origin.includes('@') ? origin : `${origin}@${base}`;

/** 32 hex digits that identify one due time of one timer, in every cluster that runs it. */
export function dueTimeId(due: DueTime, origin = defaultOrigin(due)): string {
  const [id = '', base] = origin.split('@');
  return hashOf(due.tenantId, id, String(due.dueAt - (Number(base) || 0)));
}

/** The middle of every derived id. Its arbitrary digits tell it from an application's own uuids of version 8. */
const derivedMark = '-8d1e-8c5a-';

export const isDerivedRunId = (runId: string): boolean => runId.length === 36 && runId.startsWith(derivedMark, 13);

/**
 * A uuid of version 8 from a hash in hex. It ends with `count`, below 256, so that the ids of one hash sort in their
 * order.
 */
export function derivedRunId(hex: string, count: number): string {
  const tail = hex.slice(18, 28) + count.toString(16).padStart(2, '0');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}${derivedMark}${tail}`;
}

/** A timer's stored transaction, with an id for each action that has none. */
export function withRunIds(stored: Transaction, due: DueTime, origin: string | undefined): Transaction {
  if (!stored.commands.some(({ type }) => type === 'StartAction')) return stored;
  const id = dueTimeId(due, origin);
  const commands = stored.commands.map((part, i) =>
    part.type === 'StartAction' ? { runId: derivedRunId(id, i), ...part } : part,
  );
  return { ...stored, commands };
}
