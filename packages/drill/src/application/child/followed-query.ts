import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { KimberliteError, type LiveCall, type LiveCallSnapshot } from '@kimberlite/client';
import type { LiveEvent } from '../channel.ts';
import { type Drill, show } from './context.ts';

/** A result that has not changed for this long is compared with a fresh call. */
export const quietMs = 125;
/** A query whose fresh results differ this many times in a row depends on more than the tables. */
const volatileCalls = 20;
/** How long to wait for a result, which equals the SDK's timeout for a call. */
const resultMsMax = 30_000;

export interface Source {
  readonly user: number;
  readonly name: string;
  readonly input: unknown;
  readonly live: Pick<LiveCall<unknown>, 'subscribe' | 'getSnapshot'>;
  readonly callFresh: () => Promise<unknown>;
}

/** A value, or an error that the function itself gives. */
type Result = { readonly value: unknown } | { readonly error: unknown };

const answerCodes = ['FunctionRejected', 'FunctionFailed', 'PermissionDenied', 'Unauthenticated', 'InvalidCommand'];
const asResult = ({ code, details }: KimberliteError): Result => ({ error: details['code'] ?? code });

function resultOf({ status, value, error }: LiveCallSnapshot<unknown>): Result | null {
  if (status === 'loading') return null;
  return status === 'ready' ? { value } : asResult(error);
}

/**
 * One user's live query. An unchanged result may be correct or stale, so it is compared with a fresh call of the same
 * function.
 */
export class FollowedQuery {
  /** When the result last changed, or was last compared. */
  seenAt: number;
  isComparing = false;
  /**
   * Whether the live query has had an answer. Until then, the name may be that of a mutation, which a fresh call would
   * run.
   */
  hasAnswered = false;
  private readonly drill: Pick<Drill, 'now' | 'record'>;
  private readonly source: Source;
  private readonly unsubscribe: () => void;
  private position = 0;
  private outdatedAt: number | null = null;
  /** Since when fresh calls have gone unanswered, without any live result either. Null otherwise. */
  private askedAt: number | null = null;
  private isClosed = false;

  constructor(drill: FollowedQuery['drill'], source: Source) {
    this.drill = drill;
    this.source = source;
    this.seenAt = drill.now();
    this.record({ type: 'followed' });
    this.unsubscribe = source.live.subscribe(() => this.onChange());
  }

  get isLoading(): boolean {
    return this.source.live.getSnapshot().status === 'loading';
  }

  /** Waits for the live query's result. Returns a copy, because the workload's step may sort or change it. */
  async value(): Promise<unknown> {
    for (const startedAt = this.drill.now(); !this.isClosed && this.drill.now() - startedAt < resultMsMax;) {
      // Waiting first lets results arrive while a step polls.
      await sleep(2);
      const { status, value, error } = this.source.live.getSnapshot();
      if (status === 'failed') throw error;
      if (status === 'ready') return structuredClone(value);
    }
    const message = `the live query ${this.source.name} has given no result`;
    throw new KimberliteError({
      code: this.isClosed ? 'Closed' : 'Timeout',
      message,
      retryable: true,
      outcome: 'not-applied',
    });
  }

  /** Calls the query afresh. `fresh` is null if the cluster gives no answer. */
  async compare(): Promise<{ readonly isCurrent: boolean; readonly fresh: Result | null }> {
    const { live, callFresh } = this.source;
    const before = live.getSnapshot();
    this.isComparing = true;
    this.askedAt ??= this.drill.now();
    const fresh = await callFresh().then(
      (value): Result => ({ value }),
      (error: KimberliteError) => (answerCodes.includes(error.code) ? asResult(error) : null),
    );
    this.isComparing = false;
    this.seenAt = this.drill.now();
    if (fresh !== null) this.endWait();
    const isCurrent = fresh !== null && isDeepStrictEqual(fresh, resultOf(live.getSnapshot()));
    if (isCurrent) this.endStandstill();
    // Count the live result as outdated only if it did not change during the call. A result that arrived meanwhile may
    // be newer than the fresh result.
    else if (fresh !== null && live.getSnapshot() === before) this.outdatedAt ??= this.seenAt;
    return { isCurrent, fresh };
  }

  /** Waits until the result equals a fresh call's, and records whether it did. */
  async checkEnd(deadline: number): Promise<void> {
    let [last, changes]: [Result | null, number] = [null, 0];
    do {
      const { isCurrent, fresh } = await this.compare();
      if (isCurrent) return this.record({ type: 'current' });
      changes = isDeepStrictEqual(fresh, last) ? 0 : changes + 1;
      if (changes === volatileCalls) return this.record({ type: 'volatile' });
      last = fresh;
      await sleep(changes > 0 ? 2 : quietMs);
    } while (changes > 0 || this.drill.now() < deadline);
    this.endStandstill();
    const shown = resultOf(this.source.live.getSnapshot());
    const detail = last === null ? 'a fresh call gets no answer' : difference(shown, last, '');
    this.record({ type: 'stale', problem: `${this.title} did not end up current: ${detail}` });
  }

  close(): void {
    this.isClosed = true;
    this.endStandstill();
    this.unsubscribe();
  }

  private get title(): string {
    const { name, input, user } = this.source;
    return `the live query ${name}(${show(input)}) of user ${user}`;
  }

  private onChange(): void {
    const snapshot = this.source.live.getSnapshot();
    this.hasAnswered ||= snapshot.status === 'ready' || snapshot.error?.code === 'FunctionRejected';
    if (snapshot.status !== 'ready') return;
    this.seenAt = this.drill.now();
    this.endStandstill();
    this.record({ type: 'result' });
    if (snapshot.position < this.position)
      this.record({
        type: 'went-back',
        problem: `${this.title} went back from position ${this.position} to ${snapshot.position}`,
      });
    this.position = snapshot.position;
  }

  /**
   * Ends a wait for an answer. A wait of more than `quietMs`, as in a failover, counts as a standstill, because the
   * user's page gets no updates then either.
   */
  private endWait(): void {
    if (this.askedAt !== null && this.drill.now() - this.askedAt > quietMs) this.outdatedAt ??= this.askedAt;
    this.askedAt = null;
  }

  private endStandstill(): void {
    this.endWait();
    if (this.outdatedAt === null) return;
    this.record({
      type: 'stood-still',
      standstill: { user: this.source.user, startedAt: this.outdatedAt, endedAt: this.drill.now() },
    });
    this.outdatedAt = null;
  }

  private record(event: LiveEvent): void {
    this.drill.record({ type: 'live', name: this.source.name, event });
  }
}

/** Names the first member that differs, which a shortened result may not show. */
function difference(shown: unknown, fresh: unknown, path: string): string {
  const [a, b] = [Object(shown), Object(fresh)];
  const key =
    a === shown && b === fresh
      ? Object.keys({ ...a, ...b }).find((each) => !isDeepStrictEqual(a[each], b[each]))
      : undefined;
  if (key !== undefined) return difference(a[key], b[key], path === '' ? key : `${path}.${key}`);
  return `its ${path || 'result'} is ${show(shown) || 'absent'}, but a fresh call's is ${show(fresh) || 'absent'}`;
}
