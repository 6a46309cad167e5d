import { setTimeout as sleep } from 'node:timers/promises';
import type { Invariant, State } from '@kimberlite/client/workload';
import type { InvariantResult } from '../record.ts';
import { describe, type Drill, isPassing, type Reader, readPresent, shorten, show } from './context.ts';
import { Activity, callSites, fault, threw, watched } from './faults.ts';
import { readCommit } from './read-commit.ts';

/** The most rows that an invariant may read at once, because all of them are held in memory. */
const rowsMax = 1_000_000;
/** The largest page, because a node may group or sort the table again for each. */
const pageSize = 10_000;
const shownMax = 3;
/** How often `insist` tries to check an invariant before it gives up. */
const attemptsMax = 3;
/** The search for the first bad position may take this long. */
const narrowMsMax = 10_000;

/** One invariant, and what its checks have found. */
export class InvariantCheck {
  result: InvariantResult;
  private readonly drill: Drill;
  private readonly invariant: Invariant;

  constructor(drill: Drill, invariant: Invariant, about: Pick<InvariantResult, 'name' | 'place' | 'isFinal'>) {
    this.drill = drill;
    this.invariant = invariant;
    this.result = { ...about, checks: 0, heldAt: null, violation: null };
  }

  /** Checks the current state, unless the invariant has failed before. Rejects if the cluster does not answer. */
  async check(reader: Reader): Promise<void> {
    if (this.result.violation !== null) return;
    const { position, timestamp } = await readPresent(reader);
    const readAt = this.drill.now();
    const message = await this.evaluate(reader, position);
    const checks = this.result.checks + 1;
    if (message === null) return this.update({ checks, heldAt: position });
    const at = this.drill.now();
    this.update({ checks, violation: { position, message, at } });
    // Ignore a failure to find the exact position, because the history may no longer reach back that far.
    await this.narrow(reader, position, at).catch(() => {});
    await this.addCommit(reader, (time) => readAt - (timestamp - time) / 1000).catch(() => {});
  }

  /** Like `check`, but tries again, and names the invariant if it gives up. */
  async insist(reader: Reader): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.check(reader);
      } catch (error) {
        const { name, place } = this.result;
        if (attempt === attemptsMax)
          throw new Error(`the invariant "${name}" could not be checked: ${(error as Error).message} (${place})`);
        await sleep(200 * attempt);
      }
    }
  }

  /** Bisects the tenant's history for a write that broke the invariant. */
  private async narrow(reader: Reader, failedAt: number, at: number): Promise<void> {
    let [good, bad] = [this.result.heldAt, failedAt];
    // Give up if the last good position now fails too, because the invariant then depends on more than the tables.
    if (good === null || (await this.evaluate(reader, good)) !== null) return;
    while (bad - good > 1 && this.drill.now() - at < narrowMsMax) {
      const position: number = good + Math.floor((bad - good) / 2);
      const message = await this.evaluate(reader, position);
      if (message === null) good = position;
      else bad = position;
      this.update(message === null ? { heldAt: position } : { violation: { position, message, at } });
    }
  }

  /** Reads the write that broke the invariant. No user's call has its position if a timer, route or action made it. */
  private async addCommit(reader: Reader, timeOf: (timestamp: number) => number): Promise<void> {
    const { heldAt, violation } = this.result;
    if (violation === null || heldAt !== violation.position - 1) return;
    this.update({ violation: { ...violation, commit: await readCommit(reader, violation.position, timeOf) } });
  }

  private update(change: Partial<InvariantResult>): void {
    this.result = { ...this.result, ...change };
    this.drill.record({ type: 'invariant', result: this.result });
  }

  /** Describes what breaks the invariant at a position. Null if it holds. */
  private async evaluate(reader: Reader, position: number): Promise<string | null> {
    const { name, place } = this.result;
    const [what, activity] = [`the invariant "${name}"`, new Activity()];
    // A failed read ends the check through `abandon`. The invariant never sees the error, and so cannot mistake it for
    // an empty table.
    let abandon = (_: unknown): void => {};
    const abandoned = new Promise<never>((_, reject) => (abandon = reject));
    const rows = (table: string, query: object = {}): Promise<unknown[]> => {
      const site = new Error();
      return activity
        .during(() => readAll(reader, table, query, position))
        .catch((error: Error) => {
          callSites.set(error, site);
          if (!isPassing(error)) threw(what, error, place);
          abandon(error);
          return new Promise(() => {});
        });
    };
    const run = async (): Promise<unknown> => this.invariant({ rows } as State);
    const found = await watched({ what, place, activity, hangMs: this.drill.hangMs }, () =>
      Promise.race([abandoned, run().catch((error) => threw(what, error, place))]),
    );
    if (activity.pending > 0) fault(`${what} returned before its rows had arrived; await them (${place})`);
    if (typeof found === 'boolean') return found ? null : 'it returned false';
    if (
      !Array.isArray(found) ||
      found.some((each) => each === undefined || typeof each === 'boolean' || each instanceof Promise)
    )
      fault(`${what} returned ${describe(found)}; return a list of what breaks it, or whether it holds (${place})`);
    if (found.length === 0) return null;
    const shown = found.slice(0, shownMax).map((each) => (typeof each === 'string' ? shorten(each) : show(each)));
    return shown.join('; ') + (found.length > shownMax ? `; and ${found.length - shownMax} more` : '');
  }
}

async function readAll({ client, tenantId }: Reader, table: string, query: object, at: number): Promise<unknown[]> {
  if (typeof query !== 'object' || 'at' in query)
    throw new TypeError(`rows takes a query without "at", but got ${describe(query)}`);
  const rows: unknown[] = [];
  for await (const row of client
    .tenant(tenantId)
    .table(table)
    .scan({ ...query, at }, { pageSize })) {
    if (rows.push(row) > rowsMax)
      throw new RangeError(`the query has over ${rowsMax} rows; read them in parts with where, or use aggregates`);
  }
  return rows;
}
