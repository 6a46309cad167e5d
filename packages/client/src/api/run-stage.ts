import type { AlterTable, CommandInput, Row } from '@kimberlite/language';
import type { WriteOptions } from '../calls/call-types.ts';
import { decodeValue, encodeValue } from '../functions/values.ts';
import { parseDropNote } from '../schema/dropped-columns.ts';
import { parseRenameNote } from '../schema/former-names.ts';
import {
  type Entry,
  type EntryKey,
  entryColumns,
  fingerprintOf,
  keyOf,
  logTable,
  writeEntry,
} from '../schema/migration-log.ts';
import type { Stage, Work } from '../schema/plan-types.ts';
import { KimberliteError } from '../session/failure.ts';
import { randomClientId } from '../transport/random-client-id.ts';
import { sleep } from '../transport/timers.ts';
import { alterTable } from './alter-table.ts';
import { Backfill, isOvertaken, type Migrating, type Progress } from './backfill.ts';
import type { Key } from './key-windows.ts';
import { requireColumn } from './require-column.ts';

// Runs one stage of a migration plan without a lock, so a client that dies or pauses blocks no other. The stage's entry
// in the migration log holds an id, its claim, from which all clients derive the same idempotency keys. A slow client's
// command that arrives after later steps is therefore recognised as a repeat, and changes nothing.

/** How often a client polls another client's backfill. It takes over after `stalledMs` without progress. */
const pollMs = 50;
const stalledMs = 1_000;

export const toEntry = (row: Row): Entry => ({ ...row, $version: Number(row['$version']) }) as Entry;

export async function readEntry({ database, tenantId, call }: Migrating, key: EntryKey): Promise<Entry | undefined> {
  const [row] = (await database.query({ tenantId, table: logTable, where: keyOf(key), select: entryColumns }, call))
    .rows;
  return row && toEntry(row);
}

const execute = ({ database }: Migrating, command: CommandInput, options: WriteOptions): Promise<unknown> =>
  command.type === 'AlterTable'
    ? alterTable(database, command as AlterTable, options)
    : database.exec(command, options);

/** Returns the entry once it has ended or has not changed for a while. */
async function untilStalled(migrating: Migrating, key: EntryKey): Promise<Entry | undefined> {
  let entry = await readEntry(migrating, key);
  for (let quietMs = 0; entry?.state === 'started' && quietMs < stalledMs;) {
    await sleep(pollMs, migrating.call.signal);
    const next = await readEntry(migrating, key);
    quietMs = next?.$version === entry.$version ? quietMs + pollMs : 0;
    entry = next;
  }
  return entry;
}

/**
 * Runs a backfill from its recorded progress. Of several clients, the one whose batch commits first continues. Returns
 * false if another has finished the step.
 */
async function runBackfill(
  migrating: Migrating,
  key: EntryKey,
  work: Extract<Work, { kind: 'backfill' }>,
): Promise<boolean> {
  const backfill = new Backfill(migrating, work.table, work.fill);
  for (
    let entry = await readEntry(migrating, key);
    entry?.state === 'started';
    entry = await untilStalled(migrating, key)
  ) {
    const { claim } = entry;
    let version = entry.$version;
    const progress: Progress = {
      command: (passed) =>
        writeEntry(migrating.tenantId, key, { state: 'started', claim, progress: encodeValue(passed) }, version),
      committed: (position) => {
        version = position;
      },
    };
    try {
      await backfill.fillTable(entry.progress === null ? null : (decodeValue(entry.progress) as Key), progress);
      return true;
    } catch (error) {
      if (!isOvertaken(error)) throw error;
    }
  }
  return false;
}

/** Runs the stages of one call of `migrate`. */
export class StageRunner {
  private readonly migrating: Migrating;
  /** The idempotency keys whose outcome this client has seen. Sending one again would change nothing. */
  private readonly spent = new Set<string>();
  /** Whether the last rejection may have been a replay from an earlier call, whose cause has been fixed since. */
  mayBeReplay = false;

  constructor(migrating: Migrating) {
    this.migrating = migrating;
  }

  /**
   * Returns whether this client is the one that finished the stage.
   * @param found The stage's entry at the time of planning.
   */
  async run({ works, entry, note = null }: Stage, found: Entry | undefined): Promise<boolean> {
    const { migrating } = this;
    this.mayBeReplay = false;
    const claim = entry && (await this.claim(entry, found, works, note));
    for (const work of works) {
      if (work.kind === 'require') await requireColumn(migrating, work);
      else if (work.kind === 'backfill') {
        if (entry === undefined) await new Backfill(migrating, work.table, work.fill).fillTable();
        else if (!(await runBackfill(migrating, entry, work))) return false;
      } else if (claim === undefined) await execute(migrating, work.command, migrating.call);
      else await this.executeOnce(work.command, claim, claim === found?.claim);
    }
    if (entry === undefined) return true;
    const { database, tenantId, call } = migrating;
    const isStarted = { table: logTable, key: keyOf(entry), where: { state: 'started' } };
    const commands = [writeEntry(tenantId, entry, { state: 'done', progress: note })];
    await database.exec({ type: 'Transaction', tenantId, if: [isStarted], commands } as CommandInput, call);
    return true;
  }

  /**
   * Returns the claim from which the stage's idempotency keys are derived. It reuses the log entry's claim, unless
   * there is none or this client has already seen a command's outcome under that claim.
   */
  private async claim(
    key: EntryKey,
    found: Entry | undefined,
    works: readonly Work[],
    note: string | null,
  ): Promise<string> {
    const { database, tenantId, call } = this.migrating;
    const { claim = null, progress: recorded = null } = found?.state === 'started' ? found : {};
    // Keep a backfill's progress, but not an old note about renamed or dropped columns: a step that has failed may have
    // been edited since.
    const progress = note ?? ((parseRenameNote(recorded) ?? parseDropNote(recorded)) === undefined ? recorded : null);
    const isSpent = (work: Work): boolean => work.kind === 'command' && this.spent.has(keyFor(claim, work.command));
    const joins = claim !== null && !works.some(isSpent);
    if (joins && progress === recorded) return claim;
    const started = { state: 'started', claim: joins ? claim : randomClientId(), progress } as const;
    await database.exec(writeEntry(tenantId, key, started, found?.$version ?? 0), call);
    return started.claim;
  }

  private async executeOnce(command: CommandInput, claim: string, isJoined: boolean): Promise<void> {
    const idempotencyKey = keyFor(claim, command);
    try {
      await execute(this.migrating, command, { idempotencyKey, ...this.migrating.call });
      this.spent.add(idempotencyKey);
    } catch (error) {
      // Count the key as spent only after a final rejection, because the cluster remembers no other failure.
      if (error instanceof KimberliteError && error.position !== null && !error.retryable) {
        this.spent.add(idempotencyKey);
        this.mayBeReplay = isJoined;
      }
      throw error;
    }
  }
}

const keyFor = (claim: string | null, command: CommandInput): string => `migrate:${claim}:${fingerprintOf(command)}`;
