import { createHash } from 'node:crypto';
import { derivedRunId } from '@kimberlite/kernel';

/**
 * Returns a text that identifies a mutation call, and is the same if a cluster restored from a backup repeats that
 * call. Calls that do different work never have the same identity.
 */
export type CallIdentity = () => string;

function hasList(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return false;
  return Array.isArray(value) || Object.values(value).some(hasList);
}

/**
 * Gives ids to the actions and timers of a mutation that a restored cluster may run again.
 *
 * Neither order nor input alone identifies them. A mutation that renews one subscription may pass the time or a new
 * invoice's id, which differ in the second run, so only the order counts. A mutation that charges each row of a query
 * may find other rows, and the order would give one customer another's id. So the input counts too, once the mutation
 * may be going through stored work: it has looked at several rows of a table or at a row with a list, or it has read a
 * row and starts one function again.
 */
export class DerivedIds {
  private readonly identity: CallIdentity;
  private readonly names = new Set<string>();
  private readonly counts = new Map<string, number>();
  /** The first key that was read in each table. */
  private readonly firstKeys = new Map<string, string>();
  private hasSearched = false;

  constructor(identity: CallIdentity) {
    this.identity = identity;
  }

  /**
   * Records that the mutation has searched for rows, so later ids also depend on their input. Call it for a query, and
   * for a conditional write that returns its rows.
   */
  noteSearch(): void {
    this.hasSearched = true;
  }

  noteGet(table: string, key: object): void {
    if (this.hasSearched) return;
    const text = Object.entries(key).map(String).sort().join('\0');
    if ((this.firstKeys.get(table) ?? text) === text) this.firstKeys.set(table, text);
    else this.hasSearched = true;
  }

  noteRow(row: object | null): void {
    this.hasSearched ||= hasList(row);
  }

  /** The id of the next action or timer that calls this function. */
  next(name: string, ...input: readonly string[]): string {
    const usesInput = this.hasSearched || (this.firstKeys.size > 0 && this.names.has(name));
    this.names.add(name);
    const hash = createHash('sha256')
      .update(JSON.stringify([this.identity(), name, usesInput ? input : null]))
      .digest('hex');
    const count = this.counts.get(hash) ?? 0;
    this.counts.set(hash, count + 1);
    return derivedRunId(hash, count);
  }
}
