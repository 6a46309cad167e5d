import {
  checkLinearizability,
  type Operation,
  type RegisterInput,
  type RegisterOutput,
  registerModel,
} from '@kimberlite/sim/linearizability';
import { type HashesAtOp, isDiverged } from './hashes.ts';
import type { Recorded } from './load.ts';

type Say = (problem: string) => void;

export interface FinalRow {
  readonly value: number;
  readonly version: number;
}

export interface FinalState {
  readonly rows: ReadonlyMap<string, FinalRow>;
  readonly registers: ReadonlyMap<string, FinalRow>;
}

export interface Evidence {
  readonly history: readonly Recorded[];
  /** The final table contents, or null if they could not be read. */
  readonly final: FinalState | null;
  /** The state hashes from each comparison. */
  readonly hashes: readonly HashesAtOp[];
  /** Descriptions of other failures. */
  readonly troubles: readonly string[];
}

export interface Verdict {
  readonly verdict: 'pass' | 'fail';
  readonly acknowledged: number;
  readonly notApplied: number;
  readonly unknown: number;
  /** Number of acknowledged writes that are missing. */
  readonly lost: number;
  /** Writes that took effect more than once, or although they were reported as not applied. */
  readonly duplicated: number;
  readonly linearizable: boolean;
  /** Times that replicas had different state hashes at one op. */
  readonly diverged: number;
  /** Descriptions of the first 20 problems. */
  readonly problems: readonly string[];
}

const problemsMax = 20;

/** Checks the clients' history against the final state. Any problem fails the verdict. */
export function judge({ history, final, hashes, troubles }: Evidence): Verdict {
  const problems = troubles.slice(0, problemsMax);
  const say = (problem: string): void => {
    if (problems.length < problemsMax) problems.push(problem);
  };
  const lost = final === null ? 0 : judgeLost(history, final, say);
  const duplicated = judgeInserts(history, final, say) + (final === null ? 0 : judgeVersions(history, final, say));
  const diverged = judgeHashes(hashes, say);
  const linearizable = [judgeOrder(history, final, say), judgePositions(history, say)].every((kept) => kept);
  if (!history.some(isAcknowledgedWrite)) say('no write was acknowledged, so nothing was checked');
  const count = (outcome: Recorded['outcome']): number => history.filter((call) => call.outcome === outcome).length;
  return {
    verdict: problems.length === 0 ? 'pass' : 'fail',
    acknowledged: count('ok'),
    notApplied: count('not-applied'),
    unknown: count('unknown'),
    lost,
    duplicated,
    linearizable,
    diverged,
    problems,
  };
}

const isAcknowledgedWrite = ({ kind, outcome }: Recorded): boolean => kind !== 'read' && outcome === 'ok';

/** The load never deletes, so every inserted row must be unchanged and every written register must exist. */
function judgeLost(history: readonly Recorded[], final: FinalState, say: Say): number {
  const gone = new Map<string, Recorded>();
  for (const call of history) {
    if (!isAcknowledgedWrite(call)) continue;
    const table = call.kind === 'insert' ? 'rows' : 'registers';
    const row = final[table].get(call.key);
    // Compare values only for inserted rows, which never change. A register may have been overwritten since.
    const isThere = row !== undefined && (call.kind !== 'insert' || row.value === call.value);
    if (!isThere) gone.set(`${table} ${call.key}`, call);
  }
  for (const [name, { position }] of gone) say(`${name} was acknowledged at position ${position} but is missing`);
  return gone.size;
}

/**
 * Counts the inserts that took effect wrongly. Each id is inserted by only one call, so a duplicate-key rejection means
 * that this call ran twice.
 */
function judgeInserts(history: readonly Recorded[], final: FinalState | null, say: Say): number {
  const rows = final?.rows ?? new Map<string, FinalRow>();
  let wrong = 0;
  const tried = new Set<string>();
  for (const call of history) {
    if (call.kind !== 'insert') continue;
    tried.add(call.key);
    const row = rows.get(call.key);
    if (call.code === 'DuplicateKey') {
      wrong++;
      say(`the insert of row ${call.key} ran twice: ${call.error}`);
    } else if (call.outcome === 'not-applied' && row !== undefined) {
      wrong++;
      say(`row ${call.key} was reported as not applied (${call.error}) but was written at position ${row.version}`);
    }
  }
  for (const key of rows.keys()) {
    if (tried.has(key)) continue;
    wrong++;
    say(`row ${key} exists but no client inserted it`);
  }
  return wrong;
}

function judgeHashes(hashes: readonly HashesAtOp[], say: Say): number {
  const differing = hashes.filter(isDiverged);
  for (const { op, hashes: found } of differing) {
    const each = found.map((hash, replica) => `replica ${replica} ${hash}`).join(', ');
    say(`state hashes differ at op ${op}: ${each}`);
  }
  return differing.length;
}

/**
 * Counts the rows whose version differs from the acknowledged position of their last write. Such a difference means
 * that the write ran again.
 */
function judgeVersions(history: readonly Recorded[], final: FinalState, say: Say): number {
  let wrong = 0;
  const positions = new Map<number, number>();
  for (const call of history) {
    if (call.position !== undefined && call.value !== null) positions.set(call.value, call.position);
  }
  for (const [table, rows] of Object.entries({ rows: final.rows, registers: final.registers })) {
    for (const [key, row] of rows) {
      const position = positions.get(row.value);
      if (position === undefined || position === row.version) continue;
      wrong++;
      say(`${table} ${key}: value ${row.value} was acknowledged at position ${position} but written at ${row.version}`);
    }
  }
  return wrong;
}

/**
 * Positions order all writes, whatever their key. A write that began after another was acknowledged must have a
 * higher position.
 */
function judgePositions(history: readonly Recorded[], say: Say): boolean {
  const writes = history.flatMap(({ position, ...call }) => (position === undefined ? [] : [{ ...call, position }]));
  const ended = [...writes].sort((a, b) => a.returnedAt - b.returnedAt);
  let highest = 0;
  let next = 0;
  let isKept = true;
  for (const { kind, key, position, invokedAt } of writes.sort((a, b) => a.invokedAt - b.invokedAt)) {
    for (let other = ended[next]; other !== undefined && other.returnedAt < invokedAt; other = ended[++next]) {
      highest = Math.max(highest, other.position);
    }
    if (position > highest) continue;
    isKept = false;
    say(`the ${kind} of ${key} has position ${position}, but ${highest} had been acknowledged before it began`);
  }
  return isKept;
}

type RegisterOperation = Operation<RegisterInput, RegisterOutput>;

function judgeOrder(history: readonly Recorded[], final: FinalState | null, say: Say): boolean {
  const operations = [...operationsOf(history), ...(final === null ? [] : lastReads(history, final.registers))];
  const verdict = checkLinearizability(registerModel, operations);
  if (verdict.type === 'ok') return true;
  if (verdict.type === 'budget-exceeded') {
    say(`the linearizability checker gave up on ${verdict.keys.join(', ')} after ${verdict.steps} steps`);
    return false;
  }
  const { key, operations: shortest } = verdict.violation;
  const lastFew = shortest
    .slice(-8)
    .map((o) => `${o.client} ${JSON.stringify(o.input)} → ${JSON.stringify(o.returned?.output ?? 'unknown')}`);
  say(`register ${key} is not linearizable; its history ends: ${lastFew.join('; ')}`);
  return false;
}

/** Omits writes reported as not applied, so that a read of such a value is a violation. */
function operationsOf(history: readonly Recorded[]): RegisterOperation[] {
  const operations: RegisterOperation[] = [];
  for (const call of history) {
    if (call.kind === 'insert' || call.outcome === 'not-applied') continue;
    if (call.kind === 'read' && call.outcome === 'unknown') continue;
    const { key, invokedAt, returnedAt } = call;
    const input: RegisterInput = call.kind === 'read' ? { type: 'read' } : { type: 'write', value: String(call.value) };
    const output: RegisterOutput =
      call.kind === 'read'
        ? { type: 'value', value: call.value === null ? null : String(call.value) }
        : { type: 'done' };
    const returned = call.outcome === 'ok' ? { at: returnedAt, output } : null;
    operations.push({ key, client: String(call.client), input, invokedAt, returned });
  }
  return operations;
}

/** The final table contents count as one more read of every register. */
function lastReads(history: readonly Recorded[], registers: ReadonlyMap<string, FinalRow>): RegisterOperation[] {
  let end = 0;
  for (const { invokedAt, returnedAt } of history) {
    end = Math.max(end, Number.isFinite(returnedAt) ? returnedAt : invokedAt);
  }
  return [...registers].map(([key, row]) => ({
    key,
    client: 'final',
    input: { type: 'read' },
    invokedAt: end + 1,
    returned: { at: end + 2, output: { type: 'value', value: String(row.value) } },
  }));
}
