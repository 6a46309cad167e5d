import { assert, sessionWindowMax } from '@kimberlite/base';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Replica } from '../replica.ts';

/** The inputs of the session rules. */
export interface SessionFacts {
  readonly register: boolean;
  readonly clientKnown: boolean;
  /** The entry exists and is that of the request's session number. */
  readonly sessionKnown: boolean;
  /**
   * The op that would have registered the session is applied. Until then, an unknown session is not necessarily
   * evicted.
   */
  readonly reached: boolean;
  readonly belowFloor: boolean;
  readonly outcome: 'none' | 'same' | 'other';
  /** The request is queued or in the log above the applied op. Always false when applying. */
  readonly inFlight: boolean;
  readonly beyondWindow: boolean;
  readonly queueFull: boolean;
}

export type PrimaryAction =
  | 'resend-session'
  | 'ignore'
  | 'admit'
  | 'silence'
  | 'evicted'
  | 'resend-outcome'
  | 'mismatch'
  | 'window-full'
  | 'overloaded';
export type ApplyAction = 'same-session' | 'none' | 'insert' | 'skip-evicted' | 'skip' | 'skip-window-full' | 'run';

export interface SessionRow {
  readonly name: string;
  readonly matches: (f: SessionFacts) => boolean;
  readonly primary: PrimaryAction;
  readonly apply: ApplyAction;
}

/** The client session rules (Table G). The first matching row decides, and the last matches everything. */
export const sessionTable: readonly SessionRow[] = [
  {
    name: 'register, client known',
    matches: (f) => f.register && f.clientKnown,
    primary: 'resend-session',
    apply: 'same-session',
  },
  { name: 'register, in flight', matches: (f) => f.register && f.inFlight, primary: 'ignore', apply: 'none' },
  // Registrations count against the queue limit too, so that memory stays bounded.
  { name: 'register, queue full', matches: (f) => f.register && f.queueFull, primary: 'overloaded', apply: 'none' },
  { name: 'register', matches: (f) => f.register, primary: 'admit', apply: 'insert' },
  {
    name: 'no such session, not reached',
    matches: (f) => !f.sessionKnown && !f.reached,
    primary: 'silence',
    apply: 'skip-evicted',
  },
  { name: 'no such session', matches: (f) => !f.sessionKnown, primary: 'evicted', apply: 'skip-evicted' },
  { name: 'below the floor', matches: (f) => f.belowFloor, primary: 'silence', apply: 'skip' },
  { name: 'known outcome', matches: (f) => f.outcome === 'same', primary: 'resend-outcome', apply: 'skip' },
  { name: 'other checksum', matches: (f) => f.outcome === 'other', primary: 'mismatch', apply: 'skip' },
  { name: 'in flight', matches: (f) => f.inFlight, primary: 'ignore', apply: 'none' },
  { name: 'beyond the window', matches: (f) => f.beyondWindow, primary: 'window-full', apply: 'skip-window-full' },
  { name: 'queue full', matches: (f) => f.queueFull, primary: 'overloaded', apply: 'none' },
  { name: 'otherwise', matches: () => true, primary: 'admit', apply: 'run' },
];

export function sessionRow(facts: SessionFacts): SessionRow {
  const row = sessionTable.find((candidate) => candidate.matches(facts));
  assert(row !== undefined, 'the session rules cover every case');
  return row;
}

/**
 * Looks up a request in the session table. The primary supplies `inFlight` and `queueFull`; both are false when
 * applying.
 */
export function sessionFacts<S>(
  r: Replica<S>,
  request: ClientRequest,
  primary: { readonly inFlight: boolean; readonly queueFull: boolean },
): SessionFacts {
  const entry = r.clientTable.sessions.get(request.client);
  const sessionKnown = entry !== undefined && entry.session === request.session;
  // The request's own floor counts at once, as it will when the request is applied.
  const floor = Math.max(sessionKnown ? entry.floor : 0, request.floor);
  const outcome = sessionKnown ? entry.outcomes.get(request.number) : undefined;
  return {
    register: request.session === 0,
    clientKnown: entry !== undefined,
    sessionKnown,
    reached: r.applied >= request.session,
    belowFloor: request.number < floor,
    outcome: outcome === undefined ? 'none' : outcome.checksum === request.checksum ? 'same' : 'other',
    beyondWindow: request.number >= floor + sessionWindowMax,
    inFlight: primary.inFlight,
    queueFull: primary.queueFull,
  };
}

/**
 * Whether the client sent this request without knowing that its previous one was halted, which means stopped partway. A
 * client that has seen the halted reply raises its floor past all requests that it has sent. So a floor at or below the
 * previous request's number shows that it had not seen the reply.
 */
export function followsHalt<S>(r: Replica<S>, { client, session, number, floor }: ClientRequest): boolean {
  const entry = floor < number ? r.clientTable.sessions.get(client) : undefined;
  const previous = entry?.session === session ? entry.outcomes.get(number - 1) : undefined;
  return previous !== undefined && r.machine.isHaltedReply?.(previous.body) === true;
}
