import type { ChangeBatch, RowChange } from '@kimberlite/client';
import type { Recorded } from '../load.ts';
import type { Findings } from './findings.ts';
import { accountsCount, balanceOfAll } from './transfers.ts';

/** Position of the last write of each row, by table and key. */
export type Versions = ReadonlyMap<string, number>;

/** Identifies a row by its table and key. Every table of the drill has a single key column, named `id` or `name`. */
export function rowName(table: string, row: Readonly<Record<string, unknown>>): string {
  return `${table} ${String(row['id'] ?? row['name'])}`;
}

interface Known {
  readonly text: string;
  readonly position: number;
}

/**
 * Checks each change that a watcher receives against the earlier ones: positions must rise, and a row's previous
 * state must be the result of its last change. A missing, repeated or late change is detected at the row's next
 * change, or in the final comparison with the table.
 */
export class ChangeChecker {
  /** The position up to which all changes were received. */
  through = 0;
  changes = 0;
  private readonly who: string;
  private readonly findings: Findings;
  private readonly rows = new Map<string, Known>();
  private readonly balances = new Map<string, number>();
  /** What the plain load wrote, by position. */
  private readonly values = new Map<number, number>();

  constructor(who: string, findings: Findings) {
    this.who = who;
    this.findings = findings;
  }

  /** Returns the changes that were not received before. */
  take({ position, changes }: ChangeBatch): readonly RowChange[] {
    if (position <= this.through) this.say(`received position ${position} after ${this.through}`);
    let last = this.through;
    const fresh = changes.filter((change) => {
      if (change.position <= this.through || change.position < last || change.position > position) {
        this.say(
          `received the ${change.change} at position ${change.position} after ${last}, in a batch ending at ${position}`,
        );
        return false;
      }
      last = change.position;
      this.apply(change);
      return true;
    });
    this.changes += fresh.length;
    this.through = Math.max(this.through, position);
    if (fresh.some(({ table }) => table === 'accounts')) this.addUp();
    return fresh;
  }

  /**
   * Checks that the watcher saw every acknowledged write and each row's final version. `versions` covers only the
   * tables in `tables`.
   */
  end(history: readonly Recorded[], versions: Versions, tables: ReadonlySet<string>): void {
    for (const { kind, outcome, key, value, position } of history) {
      if (kind === 'read' || outcome !== 'ok' || position === undefined) continue;
      if (this.values.get(position) !== value)
        this.say(`missed the change of ${key} to ${value} at position ${position}`);
    }
    for (const [name, version] of versions) {
      const told = this.rows.get(name)?.position;
      if (told !== version) this.say(`last saw ${name} at position ${told}, but it was written at ${version}`);
    }
    for (const [name, { position }] of this.rows) {
      const [table = ''] = name.split(' ');
      if (tables.has(table) && !versions.has(name))
        this.say(`saw ${name} at position ${position}, but the row is missing`);
    }
  }

  private apply({ table, position, before, after }: RowChange): void {
    const row = after ?? before;
    if (row === null) return this.say(`received a change without a row at position ${position}`);
    const name = rowName(table, row);
    const known = this.rows.get(name)?.text ?? null;
    const text = before === null ? null : JSON.stringify(before);
    if (text !== known)
      this.say(
        `received a change at position ${position} with the previous value of ${name} as ${text}, expected ${known}`,
      );
    if (after === null) this.rows.delete(name);
    else this.rows.set(name, { text: JSON.stringify(after), position });
    if (table === 'accounts') this.balances.set(name, Number(after?.['balance'] ?? 0));
    if (table === 'rows' || table === 'registers') this.values.set(position, Number(after?.['value']));
  }

  /** Checks that the balances add up, which they do only if the changes of each transaction arrive together. */
  private addUp(): void {
    let sum = 0;
    for (const balance of this.balances.values()) sum += balance;
    if (this.balances.size < accountsCount || sum === balanceOfAll) return;
    this.say(`saw ${sum} in all accounts at position ${this.through}, not ${balanceOfAll}`);
  }

  private say(problem: string): void {
    this.findings.say(`${this.who} ${problem}`);
  }
}
