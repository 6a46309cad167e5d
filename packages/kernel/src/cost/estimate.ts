import type { ClientCommand, MoveTenant, TransactionPart, UpdateWhere, WriteCommand } from '@kimberlite/language';
import { bulkRowsMax, bulkWork, scheduledBytesMax, timerWork } from '@kimberlite/language';
import { addsData, type CommandWith } from '@kimberlite/language/commands';
import { type Fields, namedKey } from '@kimberlite/language/packed';
import type { KernelState } from '../state/state.ts';
import { cellBytes, indexBudgetBytes, projectionBudgetBytes, rowsBudgetBytes } from './budget-growth.ts';
import { smallTableRowsMax, WorkSum } from './work-sum.ts';

// What each command may cost, for the primary's batching and admission control. No outcome or hash depends on it.

/** A written row's share of the objects that manage its page and its change. The row itself is outside the heap. */
const writeBytes = 64;
/** The rows that a mutation is assumed to write. They are known only once it has run. */
const callWrites = 16;
/** A tenant, or the schema of a table, index or projection. */
const schemaBytes = 16_384;

/** The size of a small row in a part of a moving tenant. */
const partRowBytes = 64;

/** About the most rows that a step stores. */
const partRows = (move: MoveTenant): number => (move.step === 'store' ? Math.ceil(move.part.length / partRowBytes) : 0);

/** The most rows that the command can update. At least one, since earlier commands may be about to insert some. */
const matchesMax = (state: KernelState, { tenantId, table, limit }: UpdateWhere<Fields>): number =>
  Math.min(limit ?? bulkRowsMax, Math.max(1, state.tables.get(namedKey(tenantId, table))?.rows.size ?? 0));

/** A timer's row and expiry, without its name and transaction. */
const timerBytes = 256;
/** A started action's row and its entry in a list, without its input. */
const actionBytes = 768;
/** The budget that each byte of a moving tenant's part takes, with the entries of a few indexes. */
const partGrowth = 4;

type Estimated = ClientCommand | TransactionPart<Fields>;

/** The three costs of a type of command. Each is a function, because a caller needs only one, and some read rows. */
interface Estimate<C = Estimated> {
  work(sum: WorkSum, command: C): void;
  heap(state: KernelState, command: C): number;
  /** The budget that it takes beside its heap. */
  bytes(state: KernelState, command: C, sentBytes: number): number;
}

const addsNothing: Estimate = { work: (sum) => (sum.work += timerWork.part), heap: () => 0, bytes: () => 0 };
const addsSchema: Estimate = { ...addsNothing, heap: () => schemaBytes, bytes: (_, __, sent) => Math.ceil(sent) };
const addsMessage: Estimate = { ...addsSchema, heap: () => writeBytes };
const writesRow: Estimate<WriteCommand<Fields>> = {
  work: (sum, command) => sum.addRows(sum.table(command), 1),
  heap: () => writeBytes,
  bytes: (state, command, sent) => rowsBudgetBytes(state, command, sent, 1),
};

type Estimates = { readonly [Type in Estimated['type']]: Estimate<Extract<Estimated, { type: Type }>> };

/** A command needs an entry if it adds data or writes rows. */
const estimates: Partial<Estimates> & Omit<Estimates, CommandWith<{ rows: 'none'; addsData: false }>['type']> = {
  Insert: writesRow,
  Upsert: writesRow,
  Update: writesRow,
  Increment: writesRow,
  Delete: { ...addsNothing, work: writesRow.work },
  InsertMany: {
    work(sum, command) {
      sum.isBulk ||= command.rows.length > smallTableRowsMax;
      sum.addRows(sum.table(command), command.rows.length);
    },
    heap: (_, { rows }) => rows.length * writeBytes,
    bytes: (state, insert, sent) =>
      rowsBudgetBytes(state, insert, sent / (insert.rows.length || 1), insert.rows.length),
  },
  UpdateWhere: {
    work: (sum, command) => sum.addMatches(command),
    heap: (state, command) => matchesMax(state, command) * writeBytes,
    bytes: (state, command, sent) => rowsBudgetBytes(state, command, sent, matchesMax(state, command)),
  },
  DeleteWhere: { ...addsNothing, work: (sum, command) => sum.addMatches(command) },
  Query: { ...addsNothing, work: (sum, { query }) => sum.addSearch(sum.table(query), query) },
  Transaction: {
    work(sum, command) {
      sum.work += bulkWork.row * command.if.length;
      for (const { query } of command.reads ?? []) {
        if (query === undefined) sum.work += bulkWork.row;
        else sum.addSearch(sum.table(query), query);
      }
      for (const part of command.commands) estimate(part).work(sum, part);
    },
    heap: (state, { commands }) => commands.reduce((sum, part) => sum + estimate(part).heap(state, part), 0),
    bytes: (state, { commands }, sent) =>
      commands.reduce((sum, part) => sum + estimate(part).bytes(state, part, sent / commands.length), 0),
  },
  Invoke: { ...addsSchema, heap: () => callWrites * writeBytes },
  Publish: addsMessage,
  Send: addsMessage,
  Schedule: {
    ...addsMessage,
    bytes: (_, __, sent) => timerBytes + Math.ceil(Math.min(scheduledBytesMax, sent * cellBytes)),
  },
  StartAction: { ...addsMessage, bytes: (_, __, sent) => actionBytes + Math.ceil(sent) },
  CreateTenant: addsSchema,
  CreateTable: addsSchema,
  AlterTable: addsSchema,
  CreateIndex: { ...addsSchema, bytes: indexBudgetBytes },
  CreateProjection: { ...addsSchema, bytes: projectionBudgetBytes },
  MoveTenant: {
    // The small parts at the end of a move are no bulk work, so that they do not prolong its fence.
    work(sum, command) {
      sum.isBulk ||= partRows(command) > smallTableRowsMax;
      sum.work += timerWork.part + partRows(command) * (bulkWork.row + bulkWork.derived);
    },
    heap: (_, command) => (addsData(command) ? schemaBytes + partRows(command) * writeBytes : 0),
    bytes: (_, command) => (command.step === 'store' ? partGrowth * command.part.length : 0),
  },
};

const estimate = (command: Estimated): Estimate => estimates[command.type] ?? addsNothing;

/** Sums the estimated work of commands. */
export class WorkEstimate extends WorkSum {
  add(command: Estimated): void {
    estimate(command).work(this, command);
  }
}

/** A high estimate of the heap that the command adds; 0 for deletes, drops, settings and queries. */
export const heapGrowthBytes = (state: KernelState, command: ClientCommand): number =>
  estimate(command).heap(state, command);

/** The same for the budget, which counts the heap too. `sentBytes`, its share of the request, stands for its values' size. */
export const budgetGrowthBytes = (state: KernelState, command: ClientCommand, sentBytes: number): number =>
  heapGrowthBytes(state, command) + estimate(command).bytes(state, command, sentBytes);
