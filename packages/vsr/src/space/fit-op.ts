import { isInForce, op as toOp, prepareBodyBytesMax, type Timestamp } from '@kimberlite/base';
import { emptyBatchBytes, requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import { commandOf, systemClient, systemRequest } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';
import { writesSegments } from '../segments/encode.ts';
import { checkpointBytes, rewrittenSoFar, wholeStateBytes } from './state.ts';

// A committed op must be applied, and then checkpointed before the log and the old segments can be freed. When the
// disks may be too full for that, the primary prepares one op at a time, and first measures it in a dry run.
//
// For example, a bulk delete may rewrite more pages than the disks can store. It waits while space is being freed. Then
// it is logged with a limit, such as 625 rows, under which it fits. It is refused only if it cannot be shortened
// enough.

/** The leaves that one op can touch within the state machine's limits of work: 200,000 of 16 KiB. */
const opBytesMax = 200_000 * 16_384;
/** For this long after a refusal, the primary assumes that waiting would free no more space than it did then. */
const refusingUs = 30_000_000;
/**
 * The row limits to try, highest first, for a write that does not fit the disks but can stop after some of its rows.
 */
const rowLimits = [2_500, 625, 150, 40, 10, 1] as const;
/**
 * A row limit so high that it cuts no write short. Like any limit, it postpones the state machine's background work.
 */
const highestLimit = 2 ** 32 - 1;

/** Whether the disks can store the ops in flight and one more, whatever they do. */
export function hasAmpleSpace<S>(
  r: Replica<S>,
  opsInFlight = r.head - r.applied,
  limitBytes = r.space.limitBytes,
): boolean {
  if (limitBytes === Number.POSITIVE_INFINITY || !writesSegments(r, r.versions.inForce)) return true;
  // Count the state twice if ops are in flight. One of them may end a checkpoint interval, and the next op may then
  // change every leaf again.
  const stateBytes = wholeStateBytes(r) * (opsInFlight === 0 ? 1 : 2);
  return checkpointBytes(r) + Math.min(stateBytes, opBytesMax * (opsInFlight + 1)) <= limitBytes;
}

/** Describes an op's first request if even that request alone does not fit the disks. */
export interface Excess {
  /** The estimated total that checkpoints must write (`checkpointBytes`) if the request is applied. */
  readonly bytes: number;
  /** The indexes of the request's commands that do not fit. */
  readonly commands: readonly number[];
}

export interface Fitted {
  /** How many of the requests fit. */
  readonly count: number;
  /** The requests to log. The first may be a `limit` system op, which sets `rowsMax` for the next request. */
  readonly logged: readonly ClientRequest[];
  readonly excess?: Excess;
}

/**
 * Measures an op, and announces a pause to the backups. The op is executed, undone and later executed again, which
 * takes longer than the limits on work allow for. Without notice, the backups would replace each primary that tries a
 * large write, and any write may be large, because one delete can cascade.
 */
function dryRun<S>(r: Replica<S>, timestamp: number, requests: readonly ClientRequest[], rowsMax?: number): Fitted {
  const { port } = r.segments;
  port?.expectPause?.();
  const fitted = measure(r, timestamp, requests, rowsMax);
  port?.expectPause?.();
  return fitted;
}

function measure<S>(r: Replica<S>, timestamp: number, requests: readonly ClientRequest[], rowsMax?: number): Fitted {
  const { machine, segments } = r;
  const op = { op: toOp(r.head + 1), timestamp: timestamp as Timestamp, version: r.versions.inForce, rowsMax };
  const limitBytes = Math.max(r.space.limitBytes, checkpointBytes(r));
  let state = machine.branch?.(r.state) ?? r.state;
  let addedBytes = 0;
  for (const [count, request] of requests.entries()) {
    const command = commandOf(r.hasher, request);
    const before = rewrittenSoFar(r);
    const applied = command && segments.states?.dryRun?.(state, { ...command, ...op });
    if (!applied) continue;
    const costBytes = rewrittenSoFar(r) - before + (applied.changedBytes ?? 0);
    // Allow a request that frees at least twice what it writes, such as dropping a table, even above the limit. It is
    // the only remedy if other programs have filled the disk.
    const frees = wholeStateBytes(r, state) - wholeStateBytes(r, applied.state) >= 2 * costBytes;
    addedBytes += costBytes;
    const bytes = checkpointBytes(r, addedBytes, applied.state);
    if (bytes > limitBytes && !frees) {
      if (count > 0) return { count, logged: requests.slice(0, count) };
      return {
        count,
        logged: [],
        excess: { bytes, commands: blamed(applied.commandBytes, limitBytes - checkpointBytes(r)) },
      };
    }
    state = applied.state;
  }
  return { count: requests.length, logged: requests };
}

/**
 * The commands that do not fit alone, or else those that do not fit after the earlier ones. The client sends the others
 * again.
 */
function blamed(commandBytes: readonly number[], freeBytes: number): readonly number[] {
  const indexes = [...commandBytes.keys()];
  const large = indexes.filter((i) => (commandBytes[i] as number) > freeBytes);
  if (large.length > 0) return large;
  let sum = 0;
  const first = commandBytes.findIndex((bytes) => (sum += bytes) > freeBytes);
  return indexes.slice(first);
}

/**
 * Returns the request preceded by the highest row limit under which it fits the disks, or null if there is none. While
 * space is being freed, only the limit that cuts no write short is tried.
 */
function shorten<S>(r: Replica<S>, timestamp: number, request: ClientRequest): Fitted | null {
  const limit = (rowsMax: number): ClientRequest => systemRequest(r.hasher, { type: 'limit', rowsMax });
  const fits = (rowsMax: number): boolean => dryRun(r, timestamp, [request], rowsMax).count === 1;
  const isFreeing = r.space.outlook === 'freeing';
  if (!isInForce('limited-ops', r.versions.inForce) || !fits(isFreeing ? highestLimit : 1)) return null;
  if (emptyBatchBytes + requestBytes(limit(1)) + requestBytes(request) > prepareBodyBytesMax) return null;
  return { count: 1, logged: [limit(isFreeing ? highestLimit : (rowLimits.find(fits) ?? 1)), request] };
}

/**
 * Finds the first requests of an op whose changes the disks can store. If there are none, the primary starts to wait.
 */
export function fitOp<S>(r: Replica<S>, timestamp: number, requests: readonly ClientRequest[]): Fitted {
  const [first] = requests;
  if (first === undefined || hasAmpleSpace(r)) return { count: requests.length, logged: requests };
  r.mark('op-measured');
  const fitted = dryRun(r, timestamp, requests);
  if (fitted.excess === undefined) return fitted;
  const { space } = r;
  const shortened = shorten(r, timestamp, first);
  r.mark(shortened === null ? 'op-waits-for-space' : 'op-limited');
  if (shortened !== null) return shortened;
  if (space.outlook === 'exhausted') {
    const bytes = Math.max(0, space.limitBytes - checkpointBytes(r));
    space.refused = { bytes, stateBytes: wholeStateBytes(r), untilUs: r.now + refusingUs };
  } else if (!isHopeless(r, timestamp, first)) {
    space.wantedBytes = fitted.excess.bytes;
    space.waitingClient = first.client === systemClient ? null : first.client;
  }
  return fitted;
}

/**
 * After a client's request has waited for disk space, reserves the next op for that client by setting the other
 * clients' requests aside.
 */
export function withWaitingFirst<S, R extends ClientRequest>(
  { space }: Replica<S>,
  queue: R[],
): { readonly ready: R[]; readonly passed: readonly R[] } {
  const { waitingClient } = space;
  space.waitingClient = null;
  const ready = waitingClient === null ? [] : queue.filter(({ client }) => client === waitingClient);
  if (ready.length === 0) return { ready: queue, passed: [] };
  return { ready, passed: queue.filter(({ client }) => client !== waitingClient) };
}

/**
 * Whether the request needs more space than there was at a recent refusal, plus what has been deleted since. Waiting for
 * space stalls all clients, so a client that repeats a refused request must not cause a new wait each time.
 */
function isHopeless<S>(r: Replica<S>, timestamp: number, request: ClientRequest): boolean {
  const { refused } = r.space;
  if (refused === null || r.now >= refused.untilUs) return false;
  const { excess } = dryRun(r, timestamp, [request], isInForce('limited-ops', r.versions.inForce) ? 1 : undefined);
  const freedBytes = Math.max(0, refused.stateBytes - wholeStateBytes(r));
  return excess !== undefined && excess.bytes - checkpointBytes(r) > refused.bytes + freedBytes;
}
