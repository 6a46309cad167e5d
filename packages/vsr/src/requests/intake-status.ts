import { checkpointsLag } from '../checkpoint/state.ts';
import { clockVerdict } from '../clock/agreement.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';
import { sessionFacts, sessionRow } from '../sessions/rules.ts';
import { whyNotServing } from './serving.ts';
import { admissionKey } from './state.ts';

// Read-only views of the primary's intake, for the host's health reports and admission control.

export type RequestId = Pick<ClientRequest, 'client' | 'session' | 'number'>;

/** `in-flight`: queued, or in the log and not applied. `waiting`: held until its predecessor arrives. Null: neither. */
export function requestStage<S>(r: Replica<S>, request: RequestId): 'in-flight' | 'waiting' | null {
  const admission = r.intake.admissions.get(admissionKey(request));
  if (admission?.inFlight.has(request.number)) return 'in-flight';
  return admission?.waiting.has(request.number) ? 'waiting' : null;
}

/**
 * Whether this replica is a serving primary that finds the request in neither its queue, its log nor its session table.
 */
export function isNewRequest<S>(r: Replica<S>, request: ClientRequest): boolean {
  if (whyNotServing(r) !== null) return false;
  const inFlight = requestStage(r, request) !== null;
  return sessionRow(sessionFacts(r, request, { inFlight, queueFull: false })).primary === 'admit';
}

/** Whether this replica is a new primary whose state may lack ops that an earlier primary acknowledged. */
export const isApplyingInherited = <S>(r: Replica<S>): boolean =>
  r.intake.serving && r.applied < r.replication.inherited;

/** Why the primary prepares no client request now, for operators; null if it does. */
export function intakeProblem<S>(r: Replica<S>): string | null {
  const reason = whyNotServing(r);
  if (reason !== null) return `the primary is not serving (${reason})`;
  if (r.wal.diskFull) return "the primary's disk is full";
  if (clockVerdict(r).type !== 'agreed') return "the primary's clock agrees with no majority";
  return checkpointsLag(r) ? 'the primary is waiting for a quorum to write checkpoints' : null;
}
