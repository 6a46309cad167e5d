import { type Caller, requestBodyBytesMax } from '@kimberlite/base';
import type { ClientRequest, Refusal, Replica } from '@kimberlite/vsr';
import { type ClientMessage, countNotRun, readQueryCall, type WatchRequest } from '@kimberlite/wire';
import type { HostOptions } from '../host-options.ts';
import type { ConnectionId } from '../ports.ts';
import type { AccessGuard } from './access-guard.ts';
import { PrematureRequests } from './premature-requests.ts';
import {
  CallRates,
  isLimited,
  liveQueriesMessage,
  rateMessage,
  type SubjectLimits,
  subjectLimitsDefault,
} from './subject-limits.ts';

export type RefusalCause = Omit<Refusal, 'view' | 'primary'>;

type Request = Omit<ClientRequest, 'client'>;

export interface MessageChecksOptions<State> {
  readonly access: AccessGuard<State>;
  readonly host: HostOptions<State>;
  /** Undefined until it has booted. */
  readonly replica: () => Replica<State> | undefined;
  /** The live queries of the caller's subject on this node. */
  readonly liveCountOf: (caller: Caller) => number;
}

const prematureMessage = 'the request needs a protocol version that is not in force on this replica yet';
const noLimits: SubjectLimits = { ...subjectLimitsDefault, roles: [] };

const invalid = (message: string): RefusalCause => ({ reason: 'invalid', retryAfterMs: 0, message });

/** Decides whether a client's message is admitted, with the cheapest checks first. Replicas do not check it again. */
export class MessageChecks<State> {
  readonly rates: CallRates;
  private readonly options: MessageChecksOptions<State>;
  private readonly limits: () => SubjectLimits;
  private readonly premature: PrematureRequests<State>;

  constructor(options: MessageChecksOptions<State>) {
    const { stateMachine, ports, subjectLimits = () => noLimits } = options.host;
    this.options = options;
    this.limits = subjectLimits;
    this.rates = new CallRates(subjectLimits, () => ports.clock.read().monotonicUs);
    this.premature = new PrematureRequests(stateMachine, ports.journal);
  }

  /** Null if the message is admitted. */
  refusal(connection: ConnectionId, message: ClientMessage): RefusalCause | null {
    const caller = this.options.access.callerOf(connection);
    if (message.type === 'watch') return this.watchRefusal(message, caller) ?? this.denial(connection, message);
    if (message.type !== 'request' && message.type !== 'query') return this.denial(connection, message);
    const replica = this.options.replica();
    if (replica === undefined) return { reason: 'recovering', retryAfterMs: 50 };
    return (
      (caller && this.rateRefusal(caller)) ??
      (message.type === 'request' ? this.requestRefusal(connection, message.request, replica) : null) ??
      this.denial(connection, message)
    );
  }

  /** Call it with the outcomes of each request. The calls that a halted one did not run count when they are sent again. */
  replied(connection: ConnectionId, body: Uint8Array): void {
    const caller = this.options.access.callerOf(connection);
    const notRun = caller !== undefined && isLimited(this.limits(), caller) ? countNotRun(body) : 0;
    // One always counts, so that no request is free.
    if (caller !== undefined && notRun > 1) this.rates.refund(caller, notRun - 1);
  }

  /** Counts one call unless it is refused. Every release of the client resends such calls in order, after the pause. */
  private rateRefusal(caller: Caller): RefusalCause | null {
    const retryAfterMs = this.rates.waitMs(caller);
    if (retryAfterMs === 0) {
      this.rates.charge(caller, 1);
      return null;
    }
    this.options.host.ports.metrics.count('subject_rate_refusals_total', 1);
    return { reason: 'overloaded', retryAfterMs, message: rateMessage(this.limits()) };
  }

  private requestRefusal(connection: ConnectionId, request: Request, replica: Replica<State>): RefusalCause | null {
    const { access, host } = this.options;
    const { body, checksum, number } = request;
    const denial = access.screen(connection, body);
    if (denial !== null) return { reason: 'denied', retryAfterMs: 0, message: denial };
    // Not `invalid`: the client may have learned of an upgrade that this replica has yet to apply.
    if (this.premature.includes(body, replica))
      return { reason: 'recovering', retryAfterMs: 50, message: prematureMessage };
    if (number === 0) return null;
    if (host.hasher(body) !== checksum) return invalid('the checksum does not match the request body');
    const checked = host.stateMachine.admit(body, checksum);
    if (!checked.ok) {
      const { message, command } = checked.error;
      return command === undefined ? invalid(message) : { command, ...invalid(message) };
    }
    const caller = access.callerOf(connection);
    const calls = caller === undefined ? 1 : (host.stateMachine.bodyOf?.(request).commands.length ?? 1);
    if (caller !== undefined && calls > 1) this.rates.charge(caller, calls - 1);
    return null;
  }

  /** A watch counts towards the rate. Only a live query in a set is refused for it, because released clients would not send theirs again. */
  private watchRefusal({ body, set }: WatchRequest, caller: Caller | undefined): RefusalCause | null {
    if (body.length > requestBodyBytesMax) {
      return invalid(
        `the live query or watch has ${body.length} bytes, but the limit is ${requestBodyBytesMax}; send a smaller input`,
      );
    }
    const limits = this.limits();
    if (caller === undefined || !isLimited(limits, caller)) return null;
    if (this.rates.waitMs(caller) === 0) this.rates.charge(caller, 1);
    else if (set !== undefined) return invalid(this.rateRefusal(caller)?.message ?? rateMessage(limits));
    if (this.options.liveCountOf(caller) < limits.liveQueries) return null;
    if (set === undefined && readQueryCall(body) === null) return null;
    this.options.host.ports.metrics.count('subject_live_query_refusals_total', 1);
    return invalid(liveQueriesMessage(limits));
  }

  private denial(connection: ConnectionId, message: ClientMessage): RefusalCause | null {
    const denial = this.options.access.authorize(connection, message);
    if (denial === null) return null;
    const { commands: denied } = denial;
    return { reason: 'denied', retryAfterMs: 0, message: denial.message, ...(denied && { denied }) };
  }
}
