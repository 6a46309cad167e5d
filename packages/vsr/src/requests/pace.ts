import { awaitRest } from '../core/shares.ts';
import { requestBytes } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { admissionKey, type WeighedRequest } from './state.ts';

// Enforces the host's limit on the rate of writes: each op of client requests is followed by a pause in proportion to
// its size. The limit counts bytes, because a limit on ops would only make the batches larger. System ops never wait.
//
// The host sets the limit so that a lagging voter can catch up. For example, at 5 MB a second an op of 500 KB costs a
// pause of 100 ms. Callers that do not slow down would make the queue grow without end, so the host also bounds the
// wait, and that bound takes precedence.

/** The longest pause for one op. The limit may date from a time of much smaller requests. */
const pauseUsMax = 1_000_000;
/** Unused time is saved up to this much, so that a load that comes in bursts still reaches the limit. */
const savedUsMax = 1_000_000;
/**
 * A session with at most this much in the queue is light. Renewing a lock should not wait for the pause after an
 * import's op.
 */
const lightBytesMax = 4096;
/** The share of the limit that light sessions may use during pauses. */
const lightShare = 1 / 8;

/**
 * Sets aside the requests that wait for the end of a pause. A session's requests stay together, which keeps their
 * order.
 */
export function withoutPaced<S>(
  r: Replica<S>,
  queue: WeighedRequest[],
): { readonly ready: WeighedRequest[]; readonly paced: readonly WeighedRequest[] } {
  const { pace, admissions } = r.intake;
  if (pace === undefined || r.now >= pace.untilUs) return { ready: queue, paced: [] };
  const mayPass = (request: WeighedRequest): boolean =>
    r.now >= pace.lightUntilUs && (admissions.get(admissionKey(request))?.queuedBytes ?? 0) <= lightBytesMax;
  const ready: WeighedRequest[] = [];
  const paced: WeighedRequest[] = [];
  for (const request of queue) (mayPass(request) ? ready : paced).push(request);
  if (paced.length > 0) awaitRest(r);
  return { ready, paced };
}

const bytesOf = (requests: readonly ClientRequest[]): number =>
  requests.reduce((sum, request) => sum + requestBytes(request), 0);

/**
 * Starts or extends the pause for an op. `taken` are the requests that have just left the queue for it, and `logged`
 * what they became in the log, which differs for mutations.
 */
export function chargePace<S>(
  { intake, now }: Replica<S>,
  taken: readonly ClientRequest[],
  logged: readonly ClientRequest[],
): void {
  if (intake.pace === undefined) return;
  const { bytesPerSecond, waitUsMax = Number.POSITIVE_INFINITY, untilUs, lightUntilUs } = intake.pace;
  // An op that takes a tenth of the queue may use a tenth of the time that the last request may wait.
  const takenBytes = bytesOf(taken);
  const allowedUs = (waitUsMax * takenBytes) / (takenBytes + intake.queuedBytes);
  const pauseUs = Math.min(pauseUsMax, allowedUs, (1_000_000 * bytesOf(logged)) / bytesPerSecond);
  intake.pace = {
    ...intake.pace,
    untilUs: Math.max(untilUs, now - savedUsMax) + pauseUs,
    lightUntilUs: now < untilUs ? now + pauseUs / lightShare : lightUntilUs,
  };
}
