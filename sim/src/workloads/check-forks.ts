import { SegmentUnavailable } from '@kimberlite/base';
import { Fork, type KernelState, type Parsed, type Recording, runOf } from '@kimberlite/kernel';
import type { OpInFlight, ProposedOp, ProposedRequest } from '@kimberlite/vsr';
import type { KernelStateMachine } from '@kimberlite/wire';

// A stale fork costs only conflicts, which clients retry, so no other checker would notice a primary that keeps one too
// long.

/** Null unless the log will apply the request, and it has nothing but calls. */
function callsOf(machine: KernelStateMachine, request: ProposedRequest, version: number): Parsed[] | null {
  const logged = machine.loggedOf(request, version);
  if (!logged.ok || request.isSkipped === true || request.isHalted === true) return null;
  const { commands } = logged.value;
  const calls = commands.flatMap((each) => (each.ok && each.value.type === 'Transaction' ? [each.value] : []));
  return calls.length === commands.length && calls.every(({ result }) => result !== undefined) ? calls : null;
}

/** Returns false if the op has an outcome that a primary need not foresee. */
function applyOp(machine: KernelStateMachine, fork: Fork, { requests, version }: OpInFlight): boolean {
  const isForeseen = (call: Parsed): boolean => {
    const outcome = fork.applyParsed(call);
    if (outcome.ok) return !outcome.isReplay;
    return outcome.error.code === 'FunctionRejected' || outcome.error.code === 'FunctionFailed';
  };
  return requests.every((request) => callsOf(machine, request, version)?.every(isForeseen));
}

/** Whether the op's first run has another guard than it would get on a new fork, after the op in flight. */
export function ranOnStaleFork(
  machine: KernelStateMachine,
  state: KernelState,
  op: ProposedOp,
  [body]: readonly Uint8Array[],
): boolean {
  const [earlier, ...more] = op.inFlight ?? [];
  const [request] = op.requests;
  if (earlier === undefined || more.length > 0 || request === undefined || body === undefined) return false;
  const [call] = callsOf(machine, { ...request, body }, op.version) ?? [];
  const digest = call && runOf(call)?.digest;
  if (call?.type !== 'Transaction' || digest == null) return false;
  const fork = new Fork(state, earlier);
  try {
    if (!applyOp(machine, fork, earlier)) return false;
  } catch (error) {
    if (error instanceof SegmentUnavailable) return false;
    throw error;
  }
  fork.enter(op);
  const recordings: Recording[] = [];
  fork.record(call.tenantId, (recording) => recordings.push(recording) > 0);
  return JSON.stringify(recordings[0]?.run?.digest ?? digest) !== JSON.stringify(digest);
}
