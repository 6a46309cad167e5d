import {
  type Item,
  isRead,
  type Program,
  type ReadStep,
  repeatsForMs,
  type ScheduleStep,
  type Trace,
  valueToWrite,
  type WriteStep,
} from '../workloads/programs.ts';

// Runs programs one after another on plain maps. It has no versions, digests or indexes.

export interface PendingTimer {
  readonly step: ScheduleStep;
  readonly dueAt: number;
  /** A repeating timer ends with its first run from this time on. */
  readonly untilMs: number;
  /** Set once the log has a run whose mutation was missing or terminated. The timer then waits for a retry. */
  readonly isDelayed?: true;
  /**
   * Set instead of `isDelayed` before protocol version 4. In those versions a missing or terminated mutation is not
   * retried, so this due time is used up if the failed run reached this timer.
   */
  readonly mayHaveFailed?: true;
}

export interface TenantModel {
  readonly items: ReadonlyMap<number, Item>;
  readonly timers: ReadonlyMap<string, PendingTimer>;
}

export const emptyTenant: TenantModel = { items: new Map(), timers: new Map() };

export interface ModelRun {
  readonly seen: Trace['seen'];
  /** The error code of the call. Null if it commits. */
  readonly code: string | null;
  readonly after: TenantModel;
  readonly messages: readonly number[];
}

const cellsOf = ({ id, shelf, value }: Item): number[] => [id, shelf, value];

export const rowsOf = (items: ReadonlyMap<number, Item>): Item[] => [...items.values()].sort((a, b) => a.id - b.id);

function read(items: ReadonlyMap<number, Item>, step: ReadStep): number[][] {
  const rows = rowsOf(items);
  if (step.type === 'get') return rows.filter(({ id }) => id === step.id).map(cellsOf);
  if (step.type === 'range') return rows.filter(({ id }) => id >= step.from && id <= step.to).map(cellsOf);
  const onShelf = rows.filter(({ shelf }) => shelf === step.shelf);
  return step.type === 'count' ? [[onShelf.length]] : onShelf.slice(0, step.limit).map(cellsOf);
}

/** Returns the code of a rejection, or what a mutation reads from the write. */
export function write(items: Map<number, Item>, step: WriteStep, value: number): string | number[][] | undefined {
  if (step.type === 'clear') {
    const gone = rowsOf(items).filter(({ shelf }) => shelf === step.shelf);
    for (const { id } of gone) items.delete(id);
    return [[gone.length]];
  }
  const { id } = step;
  const old = items.get(id);
  if ('shelf' in step) {
    if (step.type === 'insert' && old !== undefined) return 'DuplicateKey';
    return void items.set(id, { id, shelf: step.shelf, value });
  }
  if (old === undefined) return 'RowNotFound';
  if (step.type === 'remove') return void items.delete(id);
  const item = { id, shelf: old.shelf, value: old.value + value };
  items.set(id, item);
  return [cellsOf(item)];
}

/**
 * The first time after `timestamp` at which a repeating timer is due. `from` is an earlier due time, or when it was
 * set.
 */
export function nextDueAt({ timing, ms }: ScheduleStep, from: number, timestamp: number): number {
  const [start, everyUs] = timing === 'cron' ? [0, 1_000_000] : [from, ms * 1000];
  return start + (Math.floor((timestamp - start) / everyUs) + 1) * everyUs;
}

function pendingOf(step: ScheduleStep, timestamp: number): PendingTimer {
  if (step.timing === 'once') return { step, dueAt: timestamp + step.ms * 1000, untilMs: 0 };
  return { step, dueAt: nextDueAt(step, timestamp, timestamp), untilMs: Math.floor(timestamp / 1000) + repeatsForMs };
}

/** Runs a program on the model. Its reads see its own writes only if it is a mutation. */
export function runProgram(
  before: TenantModel,
  { steps }: Program,
  { salt, timestamp, isMutation }: { readonly salt: number; readonly timestamp: number; readonly isMutation: boolean },
): ModelRun {
  const items = new Map(before.items);
  const timers = new Map(before.timers);
  const seen: number[][][] = [];
  const messages: number[] = [];
  const failed = (code: string): ModelRun => ({ seen, code, after: before, messages: [] });
  for (const step of steps) {
    if (isRead(step)) seen.push(read(items, step));
    else if (step.type === 'schedule') timers.set(step.timer, pendingOf(step, timestamp));
    else if (step.type === 'cancel') timers.delete(step.timer);
    else if (step.type === 'send') messages.push(valueToWrite({ salt, seen }));
    else if (step.type === 'reject-if-odd' || step.type === 'throw-if-odd') {
      if (seen.flat().length % 2 === 1)
        return failed(step.type === 'throw-if-odd' ? 'FunctionFailed' : 'FunctionRejected');
    } else {
      const result = write(items, step, valueToWrite({ salt, seen }));
      if (typeof result === 'string') return failed(result);
      if (result !== undefined && isMutation) seen.push(result);
    }
  }
  return { seen, code: null, after: { items, timers }, messages };
}
