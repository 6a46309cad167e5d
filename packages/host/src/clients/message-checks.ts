import type { FunctionCall } from '@kimberlite/adapter';
import { type Caller, err, isInForce, ok, requestBodyBytesMax, type Result } from '@kimberlite/base';
import type { ClientRequest, Refusal, Replica } from '@kimberlite/vsr';
import { type ClientMessage, countNotRun, hasCallToken, readQueryCall, type WatchRequest } from '@kimberlite/wire';
import type { HostOptions, SubjectLimits } from '../context/host-options.ts';
import type { ConnectionId } from '../context/ports.ts';
import type { AccessGuard } from './access-guard.ts';
import { furtherQueries } from './batch-size.ts';
import { type CallDenial, gatherVerdicts, type TokenCheck, type TokenVerdict } from './call-tokens.ts';
import { PrematureRequests } from './premature-requests.ts';
import {
  CallRates,
  isLimited,
  limitsOf,
  liveQueriesMessage,
  rateMessage,
  subjectLimitsDefault,
} from './subject-limits.ts';
import { admitsVisitorQuery, admitsVisitorRequest, crowdedMessage, visitorCallBytes } from './visitors.ts';

export type RefusalCause = Omit<Refusal, 'view' | 'primary'>;

type Request = Omit<ClientRequest, 'client'>;

export interface MessageChecksOptions<State> {
  readonly access: AccessGuard<State>;
  readonly host: HostOptions<State>;
  /** Returns the replica, or undefined until it has booted. */
  readonly replica: () => Replica<State> | undefined;
  /** The live queries of the caller's subject on this node. */
  readonly liveCountOf: (caller: Caller) => number;
  /**
   * Whether watches use so little of their memory that a visitor's address may exceed its soft limit on live queries.
   */
  readonly hasSpareMemory: () => boolean;
  /** The requests and queries that have been admitted, but have not reached the replica yet. */
  readonly arriving: () => number;
}

const prematureMessage = 'the request needs a protocol version that is not in force on this replica yet';
const deploysDeniedMessage = 'this node does not allow deploys; set `deploys: allow` on every node, and restart them';
const noLimits: SubjectLimits = { ...subjectLimitsDefault, roles: [] };

const invalid = (message: string): RefusalCause => ({ reason: 'invalid', retryAfterMs: 0, message });

const denied = (denial: CallDenial): RefusalCause => ({ reason: 'denied', retryAfterMs: 0, ...denial });
const unchecked: TokenVerdict = err({
  code: 'Overloaded',
  message: "the call's token cannot be checked now; try again shortly",
});
const tokenNeedsUpgrade = 'a token per call needs protocol version 4; finish the upgrade of the cluster';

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
    if (message.type === 'watch') return this.watchRefusal(message, caller) ?? this.denial(connection, message, caller);
    if (message.type !== 'request' && message.type !== 'query') return this.denial(connection, message, caller);
    const replica = this.options.replica();
    if (replica === undefined) return { reason: 'recovering', retryAfterMs: 50 };
    return (
      (caller && this.rateRefusal(caller)) ??
      (caller?.isVisitor === true ? this.visitorRefusal(caller, message, replica) : null) ??
      (message.type === 'request' ? this.requestRefusal(connection, message.request, replica) : null) ??
      this.denial(connection, message, caller)
    );
  }

  /**
   * Returns the message's calls if any has a token of its own, and otherwise null. Call it after `refusal`. A message
   * with such calls must also pass `callersOf`.
   */
  callsWithTokens(message: ClientMessage): readonly (FunctionCall | null)[] | null {
    const calls = this.options.host.stateMachine.access?.calls;
    return calls?.hasTokens(message) === true ? calls.of(message) : null;
  }

  /**
   * Admits calls by their own tokens. Each then counts towards the rate of its subject, in place of the connection's.
   */
  callersOf(
    connection: ConnectionId,
    message: ClientMessage,
    calls: readonly (FunctionCall | null)[],
    { verdicts }: TokenCheck,
  ): Result<ReadonlyMap<number, Caller>, RefusalCause> {
    const holders = calls.map((call) => {
      const verdict = call?.token ? verdicts.get(call.token) : undefined;
      return verdict?.ok === true ? verdict.value : undefined;
    });
    // Calls with their own tokens do not count towards the connection's rate, even if they are refused. Otherwise one
    // user over its limit would use up the rate that all share.
    const own = this.options.access.callerOf(connection);
    if (own !== undefined && own.isVisitor !== true) this.rates.refund(own, holders.filter(Boolean).length);
    // Refuse early if the replica is not serving. It would refuse the request anyway, and the checks below need the
    // protocol version in force, which it may not know yet.
    if (message.type === 'request' && this.options.replica()?.intake.serving !== true)
      return err({ reason: 'recovering', retryAfterMs: 5 });
    const callers = gatherVerdicts(
      calls.map((call) =>
        call?.token === undefined ? null : this.verdictOn(message, call, verdicts.get(call.token) ?? unchecked),
      ),
    );
    const counted = callers.ok ? holders : callers.error.denied.map((index) => holders[index]);
    if (callers.ok || callers.error.code !== 'Overloaded')
      for (const holder of counted) if (holder !== undefined) this.rates.charge(holder, 1);
    return callers.ok ? callers : err(denied(callers.error));
  }

  /**
   * Decides on one call that has its own token. A caller over its rate gets an error instead of a pause, which would
   * hold up all users of the connection.
   */
  private verdictOn(message: ClientMessage, call: FunctionCall, verdict: TokenVerdict): TokenVerdict {
    const replica = this.options.replica();
    if (replica === undefined) return unchecked;
    // Refuse a write with its own token until the protocol version in force has the `callers` feature, because an older
    // protocol version might put the token into the log. A new cluster upgrades within moments, so the error is
    // retryable.
    if (message.type === 'request' && !isInForce('callers', replica.versions.inForce))
      return err({ code: 'Overloaded', message: tokenNeedsUpgrade });
    if (!verdict.ok) return verdict;
    const caller = verdict.value;
    const denial = this.options.access.authorizeCall(caller, call);
    if (denial !== null) return err(denial);
    // An empty token stands for a visitor whose address is unknown, so the call counts against the connection's limits.
    if (call.token === '') return verdict;
    if (caller.isVisitor === true && !this.hasSpaceForVisitor(message, replica))
      return err({ code: 'Overloaded', message: crowdedMessage });
    return this.rates.waitMs(caller) === 0 ? verdict : err({ code: 'Overloaded', message: this.noteOverRate(caller) });
  }

  private hasSpaceForVisitor(message: ClientMessage, replica: Replica<State>): boolean {
    const arriving = this.options.arriving();
    const hasSpace =
      message.type === 'query'
        ? admitsVisitorQuery(replica, arriving, message.query.body.length)
        : admitsVisitorRequest(replica, arriving);
    if (!hasSpace) this.options.host.ports.metrics.count('visitor_refusals_total', 1);
    return hasSpace;
  }

  private visitorRefusal(
    visitor: Caller,
    message: Extract<ClientMessage, { readonly type: 'request' | 'query' }>,
    replica: Replica<State>,
  ): RefusalCause | null {
    const { body } = message.type === 'request' ? message.request : message.query;
    this.rates.charge(visitor, Math.floor(body.length / visitorCallBytes));
    // Visitors may not write until the protocol version in force has the `callers` feature. Before that, the session
    // table cannot recognise visitors, and their sessions could evict those of signed-in users.
    if (message.type === 'request' && !isInForce('callers', replica.versions.inForce))
      return { reason: 'recovering', retryAfterMs: 50, message: prematureMessage };
    return this.hasSpaceForVisitor(message, replica)
      ? null
      : { reason: 'overloaded', retryAfterMs: 100, message: crowdedMessage };
  }

  private visitorDenial(visitor: Caller, message: ClientMessage): RefusalCause | null {
    const { access, host } = this.options;
    const verdicts = (host.stateMachine.access?.calls?.of(message) ?? [null]).map((call) => {
      // A call with its own token is authorized by that token later. Here, check only that its tenant is open to
      // visitors.
      const asked = call?.token === undefined ? call : { tenantId: call.tenantId, name: null, input: '' };
      const denial = access.authorizeCall(visitor, asked);
      return denial === null ? ok(visitor) : err(denial);
    });
    const gathered = gatherVerdicts(verdicts);
    return gathered.ok ? null : denied(gathered.error);
  }

  /**
   * Call it with each admitted query and watch, so that every query of a batch counts as a call. If the call has a
   * token of its own, `holder` is that token's caller, who is charged instead of the connection.
   */
  countBatch(connection: ConnectionId, body: Uint8Array, holder?: Caller): void {
    const own = this.options.access.callerOf(connection);
    const further = own === undefined ? 0 : furtherQueries(body);
    if (own === undefined || further === 0) return;
    this.rates.charge(holder === undefined || readQueryCall(body)?.token === '' ? own : holder, further);
  }

  /**
   * Call it with the outcomes of each request. If the request halted early, it refunds the calls that did not run,
   * because they count towards the caller's rate again when they are resent.
   */
  replied(connection: ConnectionId, body: Uint8Array): void {
    const caller = this.options.access.callerOf(connection);
    const notRun = caller !== undefined && isLimited(this.limits(), caller) ? countNotRun(body) : 0;
    // Refund all but one of the calls that did not run, so that no request is free.
    if (caller !== undefined && notRun > 1) this.rates.refund(caller, notRun - 1);
  }

  /**
   * Refuses a call as `overloaded` if its caller is over its rate, and otherwise counts it and returns null. Every
   * release of the client resends refused calls in order after `retryAfterMs`.
   */
  private rateRefusal(caller: Caller): RefusalCause | null {
    const retryAfterMs = this.rates.waitMs(caller);
    if (retryAfterMs === 0) {
      this.rates.charge(caller, 1);
      return null;
    }
    return { reason: 'overloaded', retryAfterMs, message: this.noteOverRate(caller) };
  }

  /** Counts the refusal, and returns its message. */
  private noteOverRate(caller: Caller): string {
    this.options.host.ports.metrics.count(
      caller.isVisitor === true ? 'visitor_refusals_total' : 'subject_rate_refusals_total',
      1,
    );
    return rateMessage(this.limits(), caller);
  }

  private requestRefusal(connection: ConnectionId, request: Request, replica: Replica<State>): RefusalCause | null {
    const { access, host } = this.options;
    const { body, checksum, number } = request;
    const denial = access.screen(connection, body);
    if (denial !== null) return { reason: 'denied', retryAfterMs: 0, message: denial };
    // Ask for a retry instead of rejecting the request: the client may have learned of an upgrade that this replica has
    // yet to apply.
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
    // Refuse to store a release unless deploys are allowed, even for a caller without a token. Otherwise that caller
    // could plant code that would run once deploys are turned on.
    if (host.allowsDeploys !== true && host.stateMachine.access?.storesRelease?.(request) === true)
      return denied({ message: deploysDeniedMessage });
    const calls = caller === undefined ? 1 : (host.stateMachine.bodyOf?.(request).commands.length ?? 1);
    if (caller !== undefined && calls > 1) this.rates.charge(caller, calls - 1);
    return null;
  }

  /**
   * Why a new watch is refused, or null. Every watch counts towards the caller's rate, but only a visitor's watch or a
   * live query in a set is refused for exceeding it, because released clients would not resend other watches.
   */
  private watchRefusal({ body, set }: WatchRequest, caller: Caller | undefined): RefusalCause | null {
    if (body.length > requestBodyBytesMax) {
      return invalid(
        `the live query or watch has ${body.length} bytes, but the limit is ${requestBodyBytesMax}; send a smaller input`,
      );
    }
    if (hasCallToken(body)) return invalid('a live query cannot have a token of its own; connect with that token');
    const limits = this.limits();
    if (caller === undefined || !isLimited(limits, caller)) return null;
    if (this.rates.waitMs(caller) === 0)
      this.rates.charge(caller, caller.isVisitor === true ? 1 + Math.floor(body.length / visitorCallBytes) : 1);
    else if (set !== undefined || caller.isVisitor === true) return invalid(this.noteOverRate(caller));
    if (this.options.liveCountOf(caller) < limitsOf(limits, caller).liveQueries) return null;
    if (caller.isVisitor === true && limits.visitors?.soft?.liveQueries && this.options.hasSpareMemory()) return null;
    if (set === undefined && readQueryCall(body) === null) return null;
    this.options.host.ports.metrics.count(
      caller.isVisitor === true ? 'visitor_refusals_total' : 'subject_live_query_refusals_total',
      1,
    );
    return invalid(liveQueriesMessage(limits, caller));
  }

  private denial(connection: ConnectionId, message: ClientMessage, caller: Caller | undefined): RefusalCause | null {
    // Check that the module is ready before checking permissions, because only the module tells which functions are
    // public.
    const { callsProblem, stateMachine } = this.options.host;
    const problem = callsProblem?.() ?? null;
    if (problem !== null && stateMachine.access?.calls?.of(message).some(Boolean) === true)
      return { reason: 'recovering', retryAfterMs: 50, message: problem };
    if (caller?.isVisitor === true) return this.visitorDenial(caller, message);
    const denial = this.options.access.authorize(connection, message);
    if (denial === null) return null;
    return { ...denied({ message: denial.message }), ...(denial.commands && { denied: denial.commands }) };
  }
}
