import { type CallOptions, durationRule, invalidOption, isDuration, urgent } from '../driver/call-options.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { randomClientId } from '../transport/random-client-id.ts';
import { inBackground, sleep, type Timer, timerMsMax } from '../transport/timers.ts';
import type { Table } from './table.ts';
import type { TransactionBuilder, TransactionTable } from './transaction.ts';

// A lock is an expiring row whose key is the lock's name. The client that inserts it holds the lock, and renews it by
// extending the expiry. The position of the insert is the fencing token.

/**
 * Options for {@link Tenant.lock}. `timeoutMs` bounds the whole wait, and is 30,000 ms by default regardless of the
 * client's setting.
 */
export interface LockOptions extends CallOptions {
  /**
   * Milliseconds for which the lock lasts without a renewal, at least 1000. The SDK renews it after a third of this
   * time.
   * @default 10000
   */
  readonly ttlMs?: number;
}

/** The methods of a `Tenant` that a lock uses. */
interface LockTenant {
  table(table: string): Table;
  transaction(build: (tx: TransactionBuilder) => void, options?: CallOptions): Promise<unknown>;
  createTable(
    table: string,
    schema: { readonly columns: typeof columns; readonly primaryKey: readonly string[] },
    options?: CallOptions,
  ): Promise<unknown>;
}

/** The table of locks, which a tenant's first lock creates. */
const table = '_locks';
const columns = { name: 'text', holder: 'text' } as const;

const ttlMsDefault = 10_000;
/** The shortest TTL allowed. With a shorter one, a lock could expire during a failover. */
const ttlMsMin = 1_000;
const timeoutMsDefault = 30_000;
/**
 * The options for releasing a lock in the background. The timeout outlasts a failover whatever the client's own is,
 * because other clients are waiting for the lock.
 */
const inBackgroundOptions: CallOptions = { timeoutMs: timeoutMsDefault };
/** The interval between checks whether a lock is free. */
const pollMs = 250;

/** The errors of a change to a lock that this client no longer holds. */
const gone: ReadonlySet<string> = new Set(['PreconditionFailed', 'RowNotFound', 'TableNotFound', 'TenantNotFound']);
const isGone = (error: unknown): boolean => error instanceof KimberliteError && gone.has(error.code);

/** Changes a lock's row, if it is still this holder's. */
async function changeOf(
  tenant: LockTenant,
  { name, holder }: { readonly name: string; readonly holder: string },
  build: (rows: TransactionTable) => void,
  options?: CallOptions,
): Promise<void> {
  await tenant.transaction((tx) => {
    tx.require({ table, key: { name }, where: { holder } });
    build(tx.table(table));
  }, options);
}

/**
 * An acquired lock, returned by {@link Tenant.lock}. It renews itself until it is released or lost.
 *
 * A paused process can resume after losing the lock and before {@link lost} fires. To guarantee exclusion, pass
 * {@link token} to the protected resource, which must refuse any token lower than the highest it has seen.
 */
export class Lock {
  /** The name that was passed to `Tenant.lock`. */
  readonly name: string;
  /** The fencing token. It is greater than the token of every earlier holder. */
  readonly token: number;
  private readonly tenant: LockTenant;
  private readonly holder: string;
  private readonly ttlMs: number;
  private readonly ended = new AbortController();
  private readonly losing = new AbortController();
  private renewal: Timer | undefined;
  private expiry: Timer | undefined;
  /** Whether the lock is known to be released, or is lost. */
  private isOver = false;

  /** Use {@link Tenant.lock} instead. `sinceMs` is the `performance.now()` value at which the lock was requested. */
  constructor(
    tenant: LockTenant,
    of: { readonly name: string; readonly holder: string; readonly token: number; readonly ttlMs: number },
    sinceMs: number,
  ) {
    this.tenant = tenant;
    this.name = of.name;
    this.holder = of.holder;
    this.token = of.token;
    this.ttlMs = of.ttlMs;
    this.confirmed(sinceMs);
  }

  /**
   * Aborts when the lock is lost or may have been; its `reason` gives the cause. It does not fire after
   * {@link release}.
   */
  get lost(): AbortSignal {
    return this.losing.signal;
  }

  /**
   * Stops renewing the lock and releases it. Does nothing if it is already released or lost. If the call rejects, retry
   * it or let the lock expire.
   */
  async release(options?: CallOptions): Promise<void> {
    if (this.isOver) return;
    this.end();
    try {
      await this.giveBack(options);
    } catch (error) {
      if (!isGone(error)) throw error;
    }
    this.isOver = true;
  }

  /** Releases the lock at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** A request sent at `askedMs` succeeded, so the lock lasts at least `ttlMs` from then. */
  private confirmed(askedMs: number): void {
    const leftMs = askedMs + this.ttlMs - performance.now();
    clearTimeout(this.expiry);
    if (leftMs <= 0) return this.giveUp('its TTL elapsed before the reply arrived');
    this.expiry = inBackground(() => this.giveUp('it could not be renewed in time'), leftMs);
    this.renewIn(Math.min(this.ttlMs / 3, leftMs));
  }

  private renewIn(pauseMs: number): void {
    this.renewal = inBackground(() => void this.renew(), pauseMs);
  }

  private async renew(): Promise<void> {
    const { tenant, name, holder, ttlMs } = this;
    const askedMs = performance.now();
    try {
      // Send the renewal as `urgent`, so that its result does not wait for live queries to catch up. A slow one could
      // otherwise delay it until the lock counts as lost.
      const options = { signal: this.ended.signal, timeoutMs: ttlMs, [urgent]: true };
      await changeOf(tenant, { name, holder }, (rows) => rows.update({ name }, { holder }, { ttlMs }), options);
      if (!this.ended.signal.aborted) this.confirmed(askedMs);
    } catch (error) {
      if (this.ended.signal.aborted) return;
      if (isGone(error)) this.lose('it expired or was deleted');
      else this.renewIn(ttlMs / 10);
    }
  }

  private end(): void {
    clearTimeout(this.renewal);
    clearTimeout(this.expiry);
    this.ended.abort();
  }

  /**
   * Marks the lock as lost and deletes its row. A renewal whose reply was lost would otherwise block other clients for
   * a full TTL.
   */
  private giveUp(why: string): void {
    this.lose(why);
    this.giveBack(inBackgroundOptions).catch(() => undefined);
  }

  private giveBack(options?: CallOptions): Promise<unknown> {
    const { tenant, name, holder } = this;
    return changeOf(tenant, { name, holder }, (rows) => rows.delete({ name }), options);
  }

  private lose(why: string): void {
    this.isOver = true;
    this.end();
    this.losing.abort(new Error(`the lock "${this.name}" was lost: ${why}`));
  }
}

const codeOf = (error: unknown): string | null => (error instanceof KimberliteError ? error.code : null);

/** Waits until the lock is free, and takes it. */
export async function acquireLock(tenant: LockTenant, name: string, options: LockOptions): Promise<Lock> {
  const { ttlMs = ttlMsDefault, timeoutMs = timeoutMsDefault, signal } = options;
  if (!Number.isSafeInteger(ttlMs) || ttlMs < ttlMsMin || ttlMs > timerMsMax) {
    const rule = `must be a whole number of milliseconds from ${ttlMsMin} to ${timerMsMax}, not ${String(ttlMs)}`;
    throw new KimberliteError(invalidOption(`ttlMs: ${rule}`));
  }
  if (!isDuration(timeoutMs)) throw new KimberliteError(invalidOption(`timeoutMs: ${durationRule}`));
  const untilMs = performance.now() + timeoutMs;
  const holder = randomClientId();
  const rows = tenant.table(table);
  // Each call gets what is left of the overall timeout.
  const inTime = (): CallOptions => ({
    timeoutMs: Math.max(0, untilMs - performance.now()),
    ...(signal && { signal }),
  });
  /**
   * Deletes the lock's row, in case an insert succeeded although this client will not use the lock. It would block
   * other clients for a full TTL.
   */
  const giveBack = (): void => {
    void changeOf(tenant, { name, holder }, (row) => row.delete({ name }), inBackgroundOptions).catch(() => undefined);
  };
  do {
    const askedMs = performance.now();
    try {
      const urgently = { ...inTime(), ttlMs, [urgent]: true };
      const { position } = await rows.insert({ name, holder }, urgently);
      const lock = new Lock(tenant, { name, holder, token: position, ttlMs }, askedMs);
      // Do not return a lock whose TTL elapsed before the reply arrived: the caller would miss its `lost` event.
      if (!lock.lost.aborted) return lock;
      giveBack();
    } catch (error) {
      if (error instanceof KimberliteError && error.outcome === 'unknown') giveBack();
      if (codeOf(error) === 'TableNotFound') await createTable(tenant, inTime());
      else if (codeOf(error) !== 'DuplicateKey') throw error;
    }
    // Poll with reads, which add nothing to the log.
    while (performance.now() < untilMs && (await rows.get({ name }, inTime())) !== null) await sleep(pollMs, signal);
  } while (performance.now() < untilMs);
  throw new KimberliteError(
    failure(
      'Timeout',
      'not-applied',
      `the lock "${name}" was not acquired within ${timeoutMs} ms; retry when its holder releases it, or raise timeoutMs`,
    ),
  );
}

async function createTable(tenant: LockTenant, options: CallOptions): Promise<void> {
  try {
    await tenant.createTable(table, { columns, primaryKey: ['name'] }, options);
  } catch (error) {
    if (codeOf(error) !== 'TableAlreadyExists') throw error;
  }
}
