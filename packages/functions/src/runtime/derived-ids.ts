import { createHash } from 'node:crypto';
import { derivedRunId } from '@kimberlite/kernel';

export interface CallIdentity {
  /** Identifies the call in every cluster that repeats it, or returns undefined if no cluster would. */
  id(): string | undefined;
  /** Whether an earlier call with this id was certainly the same work. */
  isUnique(): boolean;
}

/**
 * Gives ids to the actions and timers of a mutation that a restored cluster may run again.
 *
 * Neither order nor input alone identifies them. A mutation that renews one subscription may pass the time or a new invoice's id,
 * which differ in the second run, so only the order counts. A mutation that charges each row of a query may find other rows, and the
 * order would give one customer another's id. So the input counts too, once the mutation has looked at several rows of a table.
 */
export class DerivedIds {
  private readonly identity: CallIdentity;
  private isUnique: boolean | undefined;
  private readonly counts = new Map<string, number>();
  /** The first key that was read in each table. */
  private readonly firstKeys = new Map<string, string>();
  private hasSearched = false;

  constructor(identity: CallIdentity) {
    this.identity = identity;
  }

  /** Whether an existing action with one of these ids may belong to other work. */
  mayBeReused(): boolean {
    return !(this.isUnique ??= this.identity.isUnique());
  }

  /** Call it for a query, and for a write by a condition that returns its rows. */
  noteSearch(): void {
    this.hasSearched = true;
  }

  noteGet(table: string, key: object): void {
    if (this.hasSearched) return;
    const text = Object.entries(key).map(String).sort().join('\0');
    if ((this.firstKeys.get(table) ?? text) === text) this.firstKeys.set(table, text);
    else this.hasSearched = true;
  }

  /** The id of the next action or timer that calls this function. */
  next(name: string, ...input: readonly string[]): string | undefined {
    const call = this.identity.id();
    if (call === undefined) return undefined;
    const hash = createHash('sha256')
      .update(JSON.stringify([call, name, this.hasSearched ? input : null]))
      .digest('hex');
    const count = this.counts.get(hash) ?? 0;
    this.counts.set(hash, count + 1);
    return derivedRunId(hash, count);
  }
}
