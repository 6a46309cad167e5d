import type { KernelStateMachine } from '@kimberlite/adapter';
import { SegmentUnavailable } from '@kimberlite/base';
import { Fork, type KernelState, type Parsed, type Recording, runOf } from '@kimberlite/kernel';
import type { OpInFlight, ProposedOp, ProposedRequest } from '@kimberlite/vsr';

// A primary runs mutations on a fork: a private copy of the state that includes the ops in flight. This file detects a
// primary that keeps using an outdated fork. No other checker would notice, because that causes only conflicts, which
// clients retry.

/**
 * Returns the request's mutation calls as they were logged. Null if the request will not be applied, or if it also has
 * other commands.
 */
function callsOf(machine: KernelStateMachine, request: ProposedRequest, version: number): Parsed[] | null {
  const logged = machine.loggedOf(request, version);
  if (!logged.ok || request.isSkipped === true || request.isHalted === true) return null;
  const { commands } = logged.value;
  const calls = commands.flatMap((each) => (each.ok && each.value.type === 'Transaction' ? [each.value] : []));
  return calls.length === commands.length && calls.every(({ result }) => result !== undefined) ? calls : null;
}

/**
 * Applies an op in flight to the fork. Returns false if the primary's own fork need not reflect the op, as when it has
 * a plain command, a replay or a conflict.
 */
function applyOp(machine: KernelStateMachine, fork: Fork, { requests, version }: OpInFlight): boolean {
  const isForeseen = (call: Parsed): boolean => {
    const outcome = fork.applyParsed(call);
    if (outcome.ok) return !outcome.isReplay;
    return outcome.error.code === 'FunctionRejected' || outcome.error.code === 'FunctionFailed';
  };
  return requests.every((request) => {
    fork.beginRequest(request.session ?? 0);
    return callsOf(machine, request, version)?.every(isForeseen);
  });
}

/**
 * Whether the op's first mutation ran on an outdated copy of the state. It compares the state digest that the mutation
 * logged with that of a fresh fork to which the op in flight has been applied.
 */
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
