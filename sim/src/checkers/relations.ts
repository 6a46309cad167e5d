import { decodeValue } from '@kimberlite/client/internal';
import {
  type KernelState,
  namedKey,
  type OnDelete,
  type Outcome,
  query,
  showRow,
  type WriteToLog,
} from '@kimberlite/kernel';
import type { ProjectCall } from '../workloads/project-calls.ts';
import type { Edit } from '../workloads/project-functions.ts';
import {
  columnsOf,
  type Link,
  links,
  projectTables,
  projectTenant as tenantId,
  spareColumn,
} from '../workloads/project-schema.ts';
import type { Cells, ProjectStep } from '../workloads/project-steps.ts';
import type { Checker, Fail, FailureKind, World } from './checker.ts';
import type { Ledger, LedgerEntry } from './ledger.ts';
import type { Asked, LiveModel } from './live-queries.ts';
import type { Readable } from './reference.ts';
import { hasKey, predictView, type Tables } from './project-reads.ts';
import { byKey, predictExpiries, predictSteps, type Setting } from './project-writes.ts';
import { Timeline } from './timeline.ts';

/** The members of a logged command that the checker uses. */
interface Logged {
  readonly type?: string;
  readonly tenantId?: number;
  readonly table?: string;
  readonly references?: Readonly<Record<string, { readonly onDelete?: OnDelete }>>;
  readonly commands?: readonly ProjectStep[];
  /** The result's text, which only a mutation has. */
  readonly result?: string;
}

const writeTypes: ReadonlySet<unknown> = new Set([
  'Upsert',
  'Insert',
  'InsertMany',
  'Update',
  'Delete',
  'UpdateWhere',
  'DeleteWhere',
]);

/**
 * Returns JSON with sorted keys, for comparing results. It omits `spareColumn`, which exists only to exercise schema
 * changes.
 */
export function shownText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(shownText).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const names = Object.keys(value).filter((name) => name !== spareColumn);
  return `{${names.sort().map((name) => `"${name}":${shownText(Reflect.get(value, name))}`)}}`;
}

const codeOf = (outcome: Outcome): string | null => (outcome.ok ? null : outcome.error.code);

function editOf(outcome: Outcome): Edit | null {
  if (!outcome.ok || outcome.result === undefined || !('row' in outcome.result)) return null;
  return decodeValue(String(outcome.result.row['json'])) as Edit;
}

const cellsOf = (table: string, row: Readonly<Record<string, unknown>>): Cells =>
  Object.fromEntries(columnsOf(table).map((column) => [column, row[column] as number | null]));

/**
 * Compares the related tables with a model that has no indexes, history or forks.
 *
 * - `relations`: each write has the model's outcome. Afterwards the tables have the model's rows, with their versions
 *   and expiry times, and so does a copy that is kept from the reported changes alone. Schema changes and checkpoints
 *   change no row.
 * - `serializability`: a mutation has seen what the model sees at its position, including its own writes and cascades.
 * - `queries`: a query, also of the past, and a query function have the model's result.
 */
export class Relations implements LiveModel<Tables> {
  readonly tenantId: number = tenantId;
  readonly checker: Checker;
  private readonly fail: Fail;
  private readonly onDelete = new Map<Link, OnDelete>();
  /** By log position: the tables after the command at that position, and the command's timestamp. */
  private readonly states = new Timeline<{ readonly tables: Tables; readonly timestamp: number }>({
    tables: {},
    timestamp: 0,
  });
  private readonly copy = new Map<string, readonly Cells[]>();
  /** By table: the digest of the rows that were last compared, and the model's rows then. */
  private readonly compared = new Map<string, { readonly digest: string; readonly rows: unknown }>();
  private comparedPosition = 0;

  constructor({ flips }: Pick<World, 'flips'>, ledger: Pick<Ledger, 'onEntry'>, fail: Fail, readable: Readable) {
    this.fail = fail;
    ledger.onEntry((entry) => this.onEntry(entry));
    this.checker = {
      name: 'relations',
      projectAnswered: (call) => this.onCall(call),
      executed: ({ replica, applied: { state } }) => {
        if (flips.has(replica) || state.position <= this.comparedPosition) return;
        this.comparedPosition = state.position;
        this.compareState(replica, readable(state), true);
      },
      restored: (replica, state) => {
        if (!flips.wasEver(replica)) this.compareState(replica, state, false);
      },
    };
  }

  /** The end of the log. */
  get position(): number {
    return this.states.end;
  }

  get latest(): Tables {
    return this.states.last.tables;
  }

  at(position: number): Tables | undefined {
    return this.states.at(position)?.tables;
  }

  predict(tables: Tables, { steps }: Asked): unknown {
    return predictView(tables, steps);
  }

  private expectSame(kind: FailureKind, what: () => string, is: unknown, should: unknown): void {
    const [isText, shouldText] = [shownText(is), shownText(should)];
    if (isText !== shouldText) this.fail(kind, `${what()} ${isText}; expected ${shouldText}`);
  }

  private onEntry({ request: { timestamp }, position: first, commands, outcomes, effects }: LedgerEntry): void {
    for (const [index, outcome] of outcomes.entries()) {
      const position = first + index;
      const before = this.states.last.tables;
      const tables = this.apply(before, commands[index] ?? {}, outcome, {
        onDelete: this.onDelete,
        position,
        timestamp,
      });
      this.states.add(position, { tables, timestamp });
      if (this.onDelete.size === 0) continue;
      const changes = effects.filter(
        (effect): effect is WriteToLog =>
          effect.type === 'WriteToLog' && effect.tenantId === tenantId && effect.position === position,
      );
      for (const change of changes) this.onChange(change);
      for (const table of projectTables) {
        if (tables[table] === before[table] && !changes.some((change) => change.table === table)) continue;
        const what = (): string =>
          `after ${JSON.stringify(commands[index])} at position ${position}, the changes leave ${table} as`;
        this.expectSame(
          'relations',
          what,
          this.copy.get(table) ?? [],
          tables[table]?.map((row) => cellsOf(table, row)) ?? [],
        );
      }
    }
  }

  private apply(before: Tables, command: Logged, outcome: Outcome, setting: Setting): Tables {
    if (command.type === 'TimerFired') return predictExpiries(before, setting);
    if (command.tenantId !== tenantId) return before;
    if (command.type === 'CreateTable' && outcome.ok) {
      for (const link of links.filter(({ child }) => child === command.table))
        this.onDelete.set(link, command.references?.[link.name]?.onDelete ?? 'restrict');
    }
    const edit = editOf(outcome);
    // Take the steps from the command, unless it is a mutation. A mutation returns its steps in its result, so a failed
    // one is checked only when its client reports them.
    const plain =
      command.result !== undefined
        ? undefined
        : writeTypes.has(command.type)
          ? [command as ProjectStep]
          : command.commands;
    const steps = edit?.steps ?? plain;
    if (steps === undefined) return before;
    const { code, seen, tables } = predictSteps(before, steps, setting);
    const what = (verb: string) => (): string => `${JSON.stringify(steps)} at position ${setting.position} ${verb}`;
    if (edit !== null) this.expectSame('serializability', what('saw'), edit.seen, seen);
    this.expectSame('relations', what('has the error'), codeOf(outcome), code);
    if (outcome.ok && outcome.result !== undefined && 'count' in outcome.result)
      this.expectSame('relations', what('counts'), outcome.result.count, seen[0]);
    return tables;
  }

  private onChange({ table, position, columns, before, after }: WriteToLog): void {
    const [old, row] = [before, after].map((stored) => stored && cellsOf(table, showRow(columns, stored)));
    const isChanged = (each: Cells): boolean => hasKey(table, each, old ?? row ?? {});
    const rows = this.copy.get(table) ?? [];
    const what = (): string => `a change to ${table} at position ${position} reports the earlier row as`;
    this.expectSame('relations', what, old, rows.find(isChanged) ?? null);
    this.copy.set(table, [...rows.filter((each) => !isChanged(each)), ...(row ? [row] : [])].sort(byKey(table)));
  }

  private compareState(replica: number, state: KernelState, skipsUnchanged: boolean): void {
    const tables = this.at(state.position);
    if (tables === undefined || this.onDelete.size === 0) return;
    for (const table of projectTables) {
      const digest = state.tables.get(namedKey(tenantId, table))?.digest.hex();
      const [rows, last] = [tables[table], this.compared.get(table)];
      if (digest === undefined || (skipsUnchanged && last?.digest === digest && last.rows === rows)) continue;
      this.compared.set(table, { digest, rows });
      const found = query(state, { tenantId, table, select: [...columnsOf(table), '$version', '$expiresAt'] });
      const what = (): string => `at position ${state.position} replica ${replica} has ${table} as`;
      this.expectSame('relations', what, found.ok ? found.value.rows : found.error.code, rows ?? []);
    }
  }

  private onCall(call: ProjectCall): void {
    const position = call.type === 'query' ? call.position : call.outcome.position;
    const what = (verb: string) => (): string => `${JSON.stringify(call.steps)} at position ${position} ${verb}`;
    const state = this.states.at(position);
    if (state === undefined) return this.fail('relations', what('is beyond the log')());
    if (call.type === 'query')
      return this.expectSame('queries', what('finds'), call.seen, predictView(state.tables, call.steps));
    const setting = { onDelete: this.onDelete, position, timestamp: state.timestamp };
    const { code, tables } = predictSteps(this.at(position - 1) ?? {}, call.steps, setting);
    this.expectSame('relations', what('gives its client the error'), codeOf(call.outcome), code);
    for (const table of projectTables) {
      if (tables[table] !== state.tables[table])
        this.expectSame(
          'relations',
          what(`was logged as a command that leaves ${table} as`),
          state.tables[table],
          tables[table],
        );
    }
  }
}
