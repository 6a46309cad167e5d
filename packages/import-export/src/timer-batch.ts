import { createHash } from 'node:crypto';
import { isRecord } from '@kimberlite/kernel';

// How an export holds timers: as transactions of Schedule commands, in the order of their due times. A batch is atomic,
// so its timers can cancel each other from the start, and its idempotency key lets the cluster set them only once.
// Started actions have batches of the same form.

type Row = Readonly<Record<string, unknown>>;

export const timerKeyPrefix = 'exported-timers:';

export interface TimerBatch {
  readonly type: 'Transaction';
  readonly tenantId: number;
  readonly idempotencyId: string;
  readonly commands: readonly Row[];
}

export const isTimerBatch = (command: unknown): command is TimerBatch =>
  isRecord(command) &&
  command['type'] === 'Transaction' &&
  typeof command['idempotencyId'] === 'string' &&
  command['idempotencyId'].startsWith(timerKeyPrefix) &&
  Array.isArray(command['commands']) &&
  command['commands'].every(isRecord);

export const mayStartActions = ({ call, commands }: Row): boolean =>
  call !== undefined ||
  (Array.isArray(commands) && commands.some((part) => isRecord(part) && part['type'] === 'StartAction'));

/**
 * A default `origin`, from which the ids of a timer's actions derive, for an exported timer that has none. Exports from
 * before release 0.6.0 have no origins. It depends only on the timer's name, so every import of the file gives the same
 * ids.
 */
export const impliedOrigin = (timer: unknown): string =>
  `${createHash('sha256').update(String(timer)).digest('hex').slice(0, 32)}@0`;

/**
 * A `$version` that no row can have. A row's version is the position of its last write, and the command at position 1
 * cannot write a row, because no table exists yet.
 */
export const noVersion = 1;

/**
 * Replaces each row version that a Schedule requires. Imported rows get new versions, so an export writes
 * `{ "ofRow": key }` for the version that the row has, and the import looks it up.
 */
export async function mapVersions(
  schedule: Row,
  replace: (version: unknown, part: Row) => Promise<unknown>,
): Promise<Row> {
  let mapped = schedule;
  for (const [list, member] of [
    ['if', 'version'],
    ['commands', 'ifVersion'],
  ] as const) {
    const parts: unknown = schedule[list];
    const hasVersion = (part: unknown): part is Row => isRecord(part) && member in part;
    if (!Array.isArray(parts) || !parts.some(hasVersion)) continue;
    const replaced = parts.map(async (part: unknown) =>
      hasVersion(part) ? { ...part, [member]: await replace(part[member], part) } : part,
    );
    mapped = { ...mapped, [list]: await Promise.all(replaced) };
  }
  return mapped;
}
