import { setTimeout as sleep } from 'node:timers/promises';
import { isObject } from '@kimberlite/base/internal';
import type { Database } from '@kimberlite/client';
import { ask, type ErrorReport, type ExecRow, executeOne, reportOf } from '@kimberlite/tooling';
import { constraintConflict, withoutExisting } from './definition-conflict.ts';

type Row = Readonly<Record<string, unknown>>;

const pollMs = 50;
/**
 * The most attempts at one AlterTable. Each retry removes a constraint from the command, or follows another client's
 * alteration.
 */
const attemptsMax = 100;

/** Whether a command is an AlterTable that checks the existing rows, which may happen in the background. */
export const checksRows = (command: unknown): command is Row =>
  isObject(command) &&
  command['type'] === 'AlterTable' &&
  ['change', 'addReferences', 'addChecks'].some((member) => member in command);

export interface AlterOptions {
  readonly signal: AbortSignal;
  /** Called before each wait. */
  readonly onWait: () => void;
  /** Whether to leave out the references to a table that does not exist. Otherwise the command fails. */
  readonly leavesOut: (references: readonly string[], parent: string) => boolean;
}

/** The table's row in `$tables`, once no alteration is in progress. Undefined if there is no such table. */
async function settledTable(
  client: Database,
  command: Row,
  { signal, onWait }: AlterOptions,
): Promise<Row | undefined> {
  const query = { tenantId: command['tenantId'], table: '$tables', where: { table: command['table'] } };
  for (;;) {
    // Keep waiting after a retryable error, because the alteration continues across a failover.
    const answer = await ask({ query: (each) => client.query(each, { signal }) }, query).catch((error: unknown) => {
      if (signal.aborted || reportOf(error).retryable !== true) throw error;
    });
    const table = answer?.rows[0];
    if (answer !== undefined && (table?.['alteringSince'] ?? null) === null) return table;
    onWait();
    await sleep(pollMs);
  }
}

const failed = (error: ErrorReport): ExecRow => ({ ok: false, error });

/** The command without these references. */
function without(command: Row, names: readonly string[]): Row {
  const kept = Object.entries(command['addReferences'] ?? {}).filter(([name]) => !names.includes(name));
  return { ...command, addReferences: Object.fromEntries(kept) };
}

const isEmpty = ({ type: _type, tenantId: _tenantId, table: _table, ...members }: Row): boolean =>
  Object.values(members).every(
    (member) => (!isObject(member) && !Array.isArray(member)) || Object.keys(member).length === 0,
  );

/**
 * Returns the final result of an AlterTable. If its first result, `begun`, says that it continues in the background,
 * waits for it to end.
 */
async function ending(client: Database, command: Row, begun: ExecRow, options: AlterOptions): Promise<ExecRow> {
  if (!begun.ok || !isObject(begun.result) || begun.result['state'] !== 'building') return begun;
  const failure = (await settledTable(client, command, options))?.['lastFailure'];
  if (!isObject(failure) || failure['position'] !== begun.position) return begun;
  const { code, problem, key } = failure;
  const message = `${String(problem)}; the schema is unchanged, so correct or delete the row and try again`;
  return failed({ code: String(code), message, outcome: 'rejected', retryable: false, table: command['table'], key });
}

/**
 * Submits an AlterTable that checks rows, and waits for its end. It skips the constraints that the table already has,
 * so that it can be repeated. If nothing is left, it fails with `ConstraintAlreadyExists`.
 */
export async function alterTable(client: Database, given: Row, options: AlterOptions): Promise<ExecRow> {
  try {
    for (let command = given, attempt = 0; attempt < attemptsMax; attempt++) {
      const result = await executeOne(client, command, { signal: options.signal });
      if (result.ok) return await ending(client, command, result, options);
      const { code, table: missing } = result.error;
      if (code === 'TableBusy') {
        await settledTable(client, command, options);
      } else if (code === 'ConstraintAlreadyExists') {
        const existing = (await settledTable(client, command, options)) ?? {};
        const message = constraintConflict(command, existing);
        if (message !== null) return failed({ ...result.error, code: 'DefinitionConflict', message });
        command = withoutExisting(command, existing);
        if (isEmpty(command)) return result;
      } else {
        const names = Object.entries(command['addReferences'] ?? {})
          .filter(([, reference]) => isObject(reference) && reference['table'] === missing)
          .map(([name]) => name);
        const isOrphan = code === 'TableNotFound' && missing !== command['table'] && names.length > 0;
        if (!isOrphan || !options.leavesOut(names, String(missing))) return result;
        command = without(command, names);
        if (isEmpty(command)) return { ok: true, position: 0, op: 0, timestamp: 0, isReplay: false };
      }
    }
    return failed({ code: 'SchemaChanging', message: 'other clients keep altering the table', retryable: true });
  } catch (error) {
    return failed(reportOf(error));
  }
}
