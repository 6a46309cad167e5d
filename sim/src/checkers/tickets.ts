import { decodeValue } from '@kimberlite/client/internal';
import { type KernelState, type Outcome, query, returnedBy } from '@kimberlite/kernel';
import { callerIdOf } from '../clients/viewers.ts';
import { pageOf } from '../workloads/project-functions.ts';
import type { ProjectQuery } from '../workloads/project-steps.ts';
import {
  type Issued,
  showsCaller,
  type TicketRun,
  type TicketStep,
  ticketTable,
} from '../workloads/ticket-functions.ts';
import { ticketCounts, ticketTenant } from '../workloads/tickets.ts';
import type { Checker, Fail, World } from './checker.ts';
import type { Ledger } from './ledger.ts';
import { type Asked, type LiveModel, liveQueries } from './live-queries.ts';
import type { Readable } from './reference.ts';
import { shownText } from './relations.ts';
import { Timeline } from './timeline.ts';

/** The members of a logged command that the checker uses. */
interface Logged {
  readonly type?: string;
  readonly tenantId?: number;
  readonly row?: { readonly owner: number };
  readonly add?: readonly { readonly default: number }[] | { readonly label: { readonly default: number } };
  readonly where?: { readonly owner: { readonly lte: number } };
  /** The result's text, which only a mutation has. */
  readonly result?: string;
}

type Ticket = Issued & { readonly owner: number };

interface Table {
  readonly rows: readonly Ticket[];
  /** The highest id that it has ever held. */
  readonly lastId: number;
  /** The default of the column `label`, which every row has. Null without the column. */
  readonly label: number | null;
  /** The highest owner that the projection counts. Null without the projection. */
  readonly countedMax: number | null;
}

interface Board {
  readonly table: Table | null;
  /**
   * The oldest version of the functions module that may run at this position: every node had loaded it before any node
   * got here.
   */
  readonly version: number;
}

const emptyTable: Table = { rows: [], lastId: 0, label: null, countedMax: null };

/** The rows of a query, or the code of its error. */
function predictRows(table: Table | null, { table: name, where, select }: ProjectQuery): readonly object[] | string {
  if (table === null) return 'TableNotFound';
  const { rows, label, countedMax } = table;
  if (name === ticketCounts) {
    if (countedMax === null) return 'TableNotFound';
    const owners = Array.from({ length: countedMax }, (_, i) => i + 1);
    return owners
      .map((owner) => ({ owner, n: rows.filter((row) => row.owner === owner).length }))
      .filter(({ n }) => n > 0);
  }
  const found = rows.filter(({ owner }) => where === undefined || where['owner'] === owner);
  if (select === undefined) return found.map((row) => (label === null ? row : { ...row, label }));
  return label === null ? 'ColumnNotFound' : found.map(({ id }) => ({ id, label }));
}

class TicketModel implements LiveModel<Board> {
  readonly tenantId = ticketTenant;
  private readonly fail: Fail;
  private readonly boards = new Timeline<Board>({ table: null, version: 0 });
  /** The state at the end of the log, with the newest module. */
  latest: Board = this.boards.last;
  private lastRef = '';

  constructor(fail: Fail) {
    this.fail = fail;
  }

  get position(): number {
    return this.boards.end;
  }

  at(position: number): Board | undefined {
    return this.boards.at(position);
  }

  onDeployed(version: number): void {
    this.latest = { table: this.latest.table, version };
  }

  onCommand(position: number, command: Logged, outcome: Outcome): void {
    if (command.tenantId === ticketTenant && outcome.ok)
      this.latest = { table: this.apply(this.latest.table, command, outcome), version: this.latest.version };
    this.boards.add(position, this.latest);
  }

  /**
   * Predicts a live query's result. A query function's result includes its module's version, which may be newer than
   * `version` but never older.
   */
  predict({ table, version }: Board, { steps: [step], isCall, client }: Asked, shown: unknown): unknown {
    if (step === undefined || step.type === 'get') return 'one query';
    const rows = predictRows(table, step.query);
    if (typeof rows === 'string') return isCall ? 'FunctionFailed' : rows;
    const page = pageOf(step.query, rows, false);
    const caller = showsCaller(step) ? callerIdOf(client) : null;
    return isCall ? [Math.max(version, Array.isArray(shown) ? Number(shown[0]) : 0), page, caller] : [page];
  }

  compare(replica: number, state: KernelState): void {
    const board = this.at(state.position);
    if (board?.table == null) return;
    const found = query(state, { tenantId: ticketTenant, table: ticketTable, select: ['id', 'ref', 'owner'] });
    const [is, should] = [shownText(found.ok ? found.value.rows : found.error.code), shownText(board.table.rows)];
    if (is !== should)
      this.fail(
        'tickets',
        `at position ${state.position} replica ${replica} stores ${is}; the calls returned ${should}`,
      );
  }

  private apply(before: Table | null, command: Logged, outcome: Extract<Outcome, { ok: true }>): Table | null {
    const { type, row, add, where, result } = command;
    if (type === 'CreateTable') return emptyTable;
    if (type === 'DropTable' || before === null) return null;
    if (type === 'AlterTable') return { ...before, label: Object.values(add ?? {})[0]?.default ?? null };
    if (type === 'CreateProjection' || type === 'DropProjection')
      return { ...before, countedMax: where?.owner.lte ?? null };
    const returned = returnedBy(outcome.result ?? null);
    if (row !== undefined) {
      const steps = [{ type: 'issue', owner: row.owner, count: 1 } as const];
      return this.run(before, { steps, issued: returned as readonly Issued[] }, outcome.position);
    }
    if (result === undefined) return before;
    return this.run(before, decodeValue(String(returned[0]?.['json'])) as TicketRun, outcome.position);
  }

  private run(before: Table, { steps, issued }: TicketRun, position: number): Table {
    let { rows, lastId } = before;
    let taken = 0;
    const issue = ({ owner, id = lastId + 1 }: Extract<TicketStep, { type: 'issue' }>): void => {
      const { id: given, ref = '' } = issued[taken++] ?? {};
      const what = `${JSON.stringify(steps)} at position ${position} gets the`;
      if (given !== id) this.fail('tickets', `${what} id ${given}; expected ${id}`);
      if (ref <= this.lastRef) this.fail('tickets', `${what} uuid ${ref}, which does not follow ${this.lastRef}`);
      [this.lastRef, lastId] = [ref, Math.max(lastId, id)];
      rows = [...rows, { id, ref, owner }].sort((a, b) => a.id - b.id);
    };
    for (const step of steps) {
      if (step.type === 'issue') for (let i = 0; i < step.count; i++) issue(step);
      else if (step.type === 'withdraw') rows = rows.filter(({ id }) => id !== issued[taken - 1]?.id);
      else if (step.type === 'clear') rows = rows.filter(({ owner }) => owner !== step.owner);
    }
    return { ...before, rows, lastId };
  }
}

/**
 * Compares the tickets with a model that follows the log.
 *
 * - `tickets`: a generated id is one more than the highest that its table has held, so a failed or repeated run uses
 *   none. Generated uuids rise. The replicas store the values that a mutation has returned.
 * - `live-queries`: results follow each schema change at its position, and each new module by the next position.
 */
export function tickets(
  { flips }: Pick<World, 'flips'>,
  ledger: Pick<Ledger, 'onEntry'>,
  fail: Fail,
  readable: Readable,
): readonly Checker[] {
  const model = new TicketModel(fail);
  ledger.onEntry(({ position, commands, outcomes }) => {
    for (const [i, outcome] of outcomes.entries()) model.onCommand(position + i, commands[i] ?? {}, outcome);
  });
  let compared: Board | undefined;
  const checker: Checker = {
    name: 'tickets',
    executed: ({ replica, applied: { state } }) => {
      if (flips.has(replica) || state.position !== model.position || model.at(state.position) === compared) return;
      compared = model.at(state.position);
      model.compare(replica, readable(state));
    },
    liveEvent: (_client, event) => {
      if (event.type === 'deployed') model.onDeployed(event.version);
    },
  };
  return [checker, liveQueries(model, fail)];
}
