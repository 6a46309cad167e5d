import type { CommandInput } from '@kimberlite/language';
import type { WriteOptions, WriteResult } from '../calls/call-types.ts';
import { checkWriteOptions } from '../calls/command-guards.ts';
import type { Executor } from '../calls/executor.ts';
import { type Internals, internals } from '../calls/internals.ts';
import { Snapshot } from '../calls/snapshot.ts';
import { durationRule, invalidOption, isDuration, isSignal, signalRule } from '../driver/call-options.ts';
import { decodeValue, encodeValue } from '../functions/values.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';
import { ReadSet } from './read-set.ts';
import { ReadingTransaction } from './reading-transaction.ts';
import { targetOf } from './target.ts';
import { type Recording, resolvePending, startRecording, TransactionTable, withResults } from './transaction.ts';

// Runs the callback of `Tenant.transact` until it commits.

// After a conflict, the transaction pauses for a random time, so that competing transactions stop overlapping. The
// pause's upper bound is a multiple of one run's duration, and grows with each conflict.

/** Each conflict multiplies the pause's upper bound by this factor, starting from the duration of one run. */
const pauseGrowth = 3;
/**
 * The longest pause, as a multiple of one run's duration. It is enough to spread out a few hundred competing
 * transactions.
 */
const pauseRunsMax = 243;
/** The longest pause in milliseconds, so that a run which was slowed by a failover does not cause a very long one. */
const pauseMsMax = 3_000;
/**
 * How often a pause checks the abort signal. It polls instead of adding a listener, because many calls may share one
 * signal, and Node reports many listeners as a leak.
 */
const pollMs = 50;
/**
 * The least timeout for a commit, even just before the call's deadline. Without it, a call that has used up its time on
 * conflicts would time out during its last commit, with an unknown outcome.
 */
const commitMsMin = 1_000;
/**
 * Identifies the command under an idempotency key. It is a constant, so that a retry matches the first call even if its
 * callback writes something else.
 */
const fingerprint = 'transact';

interface Call {
  readonly database: Executor;
  readonly client: Internals;
  readonly tenantId: number;
  readonly run: (tx: ReadingTransaction) => unknown;
  readonly options: WriteOptions;
  readonly timeoutMs: number;
  readonly leftMs: () => number;
}

type Ended = { readonly value: unknown } | { readonly conflict: KimberliteError };

const refusal = (message: string): KimberliteError => new KimberliteError(invalidOption(message));

const isConflict = (error: unknown): error is KimberliteError =>
  error instanceof KimberliteError && error.code === 'Conflict';

/** The op had no capacity left for the command, which changed nothing. */
const isCrowdedOut = (error: unknown): error is KimberliteError =>
  error instanceof KimberliteError && error.code === 'QuotaExceeded' && error.details['scope'] === 'batch';

async function send({ database, options, timeoutMs, leftMs }: Call, command: object): Promise<WriteResult> {
  const allowedMs = Math.max(leftMs(), Math.min(timeoutMs, commitMsMin));
  try {
    return await database.exec(command as CommandInput, { ...options, timeoutMs: allowedMs });
  } catch (error) {
    // An older cluster's refusal names an internal member of the command. Name `transact` instead, which is what the
    // caller used.
    if (error instanceof KimberliteError && error.details['neededRelease'] !== undefined) {
      error.message = error.message.replace(/^(reads|result|failure|fingerprint) uses a feature that/, 'transact');
    }
    throw error;
  }
}

/** The value that the first call with an idempotency key has stored. */
function replayed({ result = {} }: WriteResult): unknown {
  const { row, erased } = result as { readonly row?: { readonly json: string }; readonly erased?: true };
  if (erased !== true) return decodeValue(row?.json ?? '');
  const message = 'the transaction took effect, but its tenant has been deleted';
  throw new KimberliteError({ code: 'TenantNotFound', message, retryable: false, outcome: 'unknown' });
}

/**
 * After a callback has thrown, returns the outcome that its idempotency key already has, or else rethrows. A repeated
 * call sees the first call's writes, and may throw because of them. The lookup is a command that ends in a conflict, so
 * it stores no outcome itself.
 */
async function recall(call: Call, thrown: unknown): Promise<Ended> {
  const { tenantId, options, leftMs } = call;
  if (options.idempotencyKey === undefined || leftMs() === 0) throw thrown;
  try {
    const probe = { type: 'Transaction', tenantId, if: [], commands: [], result: '', failure: 'Conflict', fingerprint };
    return { value: replayed(await send(call, probe)) };
  } catch (error) {
    throw isConflict(error) ? thrown : error;
  }
}

/** The text to remember under an idempotency key. */
function storedValue(value: unknown, hasResults: boolean): string {
  if (hasResults) {
    throw refusal('idempotencyKey: cannot store the results of writes; return another value from the callback');
  }
  try {
    // Store `undefined` if the callback returned `tx` or a table handle, as `(tx) => tx.table(t).insert(row)` does by
    // accident.
    return encodeValue(value instanceof TransactionTable || value instanceof ReadingTransaction ? undefined : value);
  } catch (error) {
    throw refusal(`idempotencyKey: cannot store the callback's value, because ${(error as Error).message}`);
  }
}

async function commit(
  call: Call,
  writes: object,
  reads: ReadSet,
  recording: Recording,
  value: unknown,
): Promise<Ended> {
  const { options } = call;
  const { commands, conditions } = recording;
  const hasKey = options.idempotencyKey !== undefined;
  if (commands.length + conditions.length === 0 && !hasKey) return { value };
  if (call.leftMs() === 0) {
    throw new KimberliteError(failure('Timeout', 'not-applied', 'The callback returned after the timeout.'));
  }
  const handles = resolvePending(value, recording, commands);
  const hasResults = handles !== undefined && Object.keys(handles as object).length > 0;
  const ending = hasKey ? { fingerprint, result: storedValue(value, hasResults) } : hasResults ? {} : { result: '' };
  try {
    const done = await send(call, { reads: reads.list(), ...writes, ...ending });
    if (hasResults) return { value: (await withResults(done, value, recording, options)).returned };
    return { value: done.isReplay ? replayed(done) : value };
  } catch (thrown) {
    const error = reads.explain(thrown);
    if (isConflict(error) || isCrowdedOut(error)) return { conflict: error };
    throw error;
  }
}

async function runOnce(call: Call): Promise<Ended> {
  const { database, client, tenantId, run, options, leftMs } = call;
  const recording = startRecording(true);
  const snapshot = new Snapshot(client.driver, () => ({ signal: options.signal, timeoutMs: leftMs() }));
  const reads = new ReadSet(snapshot, recording, client);
  const tx = new ReadingTransaction(recording, (table) => targetOf(database, tenantId, table), reads);
  // Do not close `tx` if the callback fails. The callback's unfinished async work may still use `tx`, and would then
  // throw where nothing catches the error.
  let value: unknown;
  try {
    value = await run(tx);
  } catch (error) {
    if (snapshot.conflict === undefined) return recall(call, error);
  }
  if (snapshot.conflict !== undefined) return { conflict: snapshot.conflict };
  if (reads.pending > 0) throw refusal('the transact callback returned before its reads had ended; await every read');
  return commit(call, tx.close(tenantId), reads, recording, value);
}

async function pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  for (let leftMs = delayMs; leftMs > 0 && signal?.aborted !== true; leftMs -= pollMs) {
    await sleep(Math.min(leftMs, pollMs));
  }
}

function checkOptions(run: unknown, options: WriteOptions, timeoutMs: unknown): void {
  const mistake = checkWriteOptions(options, {});
  if (mistake !== null) throw new KimberliteError(mistake);
  if (typeof run !== 'function') throw refusal('transact: needs a callback, such as async (tx) => { … }');
  if (!isSignal(options.signal)) throw refusal(`signal: ${signalRule}`);
  if (!isDuration(timeoutMs)) throw refusal(`timeoutMs: ${durationRule}`);
}

export async function transact(
  database: Executor,
  tenantId: number,
  run: Call['run'],
  options: WriteOptions,
): Promise<unknown> {
  const client = internals.get(database) as Internals;
  const { signal, timeoutMs = client.driver.callTimeoutMs } = options;
  checkOptions(run, options, timeoutMs);
  const untilMs = performance.now() + timeoutMs;
  const leftMs = (): number => Math.max(0, untilMs - performance.now());
  const call = { database, client, tenantId, run, options, timeoutMs, leftMs };
  let conflict: KimberliteError | undefined;
  for (let pauseRuns = pauseGrowth; ; pauseRuns = Math.min(pauseRunsMax, pauseRuns * pauseGrowth)) {
    if (signal?.aborted === true) {
      throw new KimberliteError(failure('Aborted', 'not-applied', 'The signal was aborted before the commit.'));
    }
    const startMs = performance.now();
    const ended = await runOnce(call).catch((error: unknown) => {
      const isLate = error instanceof KimberliteError && error.code === 'Timeout' && error.outcome === 'not-applied';
      throw isLate && leftMs() < 1 ? (conflict ?? error) : error;
    });
    if ('value' in ended) return ended.value;
    conflict = ended.conflict;
    const runMs = Math.max(1, performance.now() - startMs);
    if (leftMs() <= runMs) throw conflict;
    await pause(Math.random() * Math.min(pauseRuns * runMs, pauseMsMax, leftMs() - runMs), signal);
  }
}
