import { createHash, randomUUID } from 'node:crypto';
import { type Caller, err, ok, type Result, unreachable, withoutToken } from '@kimberlite/base';
import { type Account, accountOf } from '@kimberlite/base/internal';
import type { CallFailure } from '@kimberlite/client';
import type { CallResult } from '@kimberlite/client/internal';
import type { Action, Route } from '@kimberlite/functions';
import { callerOf, denialOf, readsAllTables } from '@kimberlite/functions/runtime';
import type { Credentials } from '@kimberlite/host';
import { type Answer, type ErrorReport, refusal } from '@kimberlite/node-base/answers';
import { type RunHandle, tooManyRuns } from './action-runs.ts';
import type { RouteCaller } from './run.ts';
import { waitMsMax } from './protocol/limits.ts';
import type { Job, RunEnd } from './protocol/messages.ts';
import type { NodeActions } from './node-actions.ts';
import type { Callers, Identity, Share } from '../ports/callers.ts';

export interface ActionCallersOptions {
  readonly actions: NodeActions;
  readonly callers: () => Callers;
  /** Whether the replica cannot tell yet if a token was revoked. */
  readonly mayMissRevocations: () => boolean;
  /** Waits while the node loads its release. Resolves with null once it is loaded, or with the reason why it is not. */
  readonly releaseReady?: () => Promise<string | null> | undefined;
  /**
   * Returns why the token may not call the function `name` in this tenant, judging by its `tenantId` and `tables`, or
   * null if it may.
   */
  readonly grantDenial: (caller: Caller, tenantId: number, name: string | null) => string | null;
  /** `TenantMoved`, if another cluster serves the tenant. */
  readonly movedError: (tenantId: number) => ErrorReport | undefined;
  /** Logs and counts a denial. */
  readonly denied: (caller: Caller, reason: string) => void;
}

/** A client's call to an action or a route. */
export interface Arrival {
  readonly kind: 'action' | 'route';
  readonly name: string;
  readonly tenantId: number;
  readonly credentials: Identity | undefined;
  /** The connection's credentials, if the call has a token of its own. They must cover the tenant too. */
  readonly via?: Credentials | undefined;
  readonly address: string;
  /** Set for a route's `GET` and `HEAD`, which a `read` token may send. */
  readonly onlyReads?: boolean;
}

function denialFor(
  { kind, name, onlyReads }: Arrival,
  holder: Caller | undefined,
  definition: Action | Route,
): string | null {
  if (holder?.role === 'read' && holder.alsoCalls !== true && onlyReads !== true)
    return `the ${kind} "${name}" needs a token with the call or write role, but this one has the read role`;
  return denialOf(name, callerOf(holder), definition);
}

/**
 * The caller that a handler sees. A node without authentication believes the token's subject and grants it every right,
 * as it does for a mutation.
 */
const holderOf = (credentials: Credentials | undefined): Caller | undefined =>
  credentials?.isVerified === false
    ? { ...credentials.caller, role: 'admin', tenantId: 'all', tables: null }
    : credentials?.caller;

/**
 * The identity under which a running action or route calls functions. It has no expiry, because an admitted run may
 * outlast its token.
 */
function runHolderOf(identity: Identity | undefined): Caller | undefined {
  if (identity?.isVerified !== true || identity.caller.isVisitor === true) return holderOf(identity);
  return { ...identity.caller, expiresAtMs: withoutToken.expiresAtMs, isPerCall: true };
}

/** Admits the callers of actions and routes. The replica that serves a run's call checks its token again. */
export class ActionCallers {
  readonly actions: NodeActions;
  private readonly options: ActionCallersOptions;

  constructor(options: ActionCallersOptions) {
    this.options = options;
    this.actions = options.actions;
  }

  readonly identify: Callers['identify'] = (token, address) => this.options.callers().identify(token, address);

  readonly releaseReady = (): Promise<string | null> | undefined => this.options.releaseReady?.();

  admit(arrival: Arrival): Result<AdmittedCall, Answer> {
    const { kind, name, tenantId, credentials } = arrival;
    const definition = this.actions.find(name);
    const share = this.options.callers().admit(credentials, { tenantId, isPublic: definition?.public === true });
    if (!share.ok) return share;
    const refuse = (...why: Parameters<typeof refusal>): Result<never, Answer> => {
      share.value.end();
      return err(refusal(...why));
    };
    if (definition?.kind !== kind)
      return refuse(404, 'FunctionNotFound', `the node's module has no ${kind} named "${name}"`);
    const via = holderOf(arrival.via);
    const uncovered = via === undefined ? null : this.options.grantDenial(via, tenantId, null);
    if (uncovered !== null)
      return via?.isVisitor === true
        ? refuse(401, 'Unauthenticated', uncovered)
        : refuse(403, 'PermissionDenied', uncovered);
    const holder = holderOf(credentials);
    const outside = holder === undefined ? null : this.options.grantDenial(holder, tenantId, name);
    if (outside !== null) return refuse(403, 'PermissionDenied', outside);
    const denial = denialFor(arrival, holder, definition);
    if (denial !== null) {
      if (holder !== undefined) this.options.denied(holder, denial);
      return refuse(403, 'PermissionDenied', denial);
    }
    if (holder !== undefined && holder.isVisitor !== true && this.options.mayMissRevocations())
      return refuse(503, 'Overloaded', 'this node is catching up; try again shortly');
    const lapsed = (ignoresSignOut?: boolean): string | null =>
      credentials === undefined ? null : this.options.callers().lapseOf(credentials, tenantId, ignoresSignOut);
    const moved = this.options.movedError(tenantId);
    return ok(new AdmittedCall(this.actions, arrival, definition, share.value, lapsed, moved));
  }
}

/** A call that may run. Call `release` once it has been run or refused. */
export class AdmittedCall {
  /** Set if the call must not run here, because its tenant has moved. */
  readonly moved: ErrorReport | undefined;
  private readonly actions: NodeActions;
  private readonly arrival: Arrival;
  private readonly definition: Action | Route;
  private readonly share: Share;
  private readonly holder: Caller | undefined;
  private readonly lapsed: (ignoresSignOut?: boolean) => string | null;
  private readonly account: Account;
  private reservedBytes = 0;
  private runOwnsShare = false;

  constructor(
    actions: NodeActions,
    arrival: Arrival,
    definition: Action | Route,
    share: Share,
    lapsed: (ignoresSignOut?: boolean) => string | null,
    moved: ErrorReport | undefined,
  ) {
    this.moved = moved;
    this.actions = actions;
    this.arrival = arrival;
    this.definition = definition;
    this.share = share;
    this.lapsed = lapsed;
    this.holder = runHolderOf(arrival.credentials);
    this.account = accountOf(this.holder, arrival.address, arrival.tenantId);
  }

  /** The longest that the call may take, including its time in the queue. */
  get timeoutMs(): number {
    return waitMsMax + this.definition.timeoutMs;
  }

  /** Counts bytes of the input as they arrive. Returns a refusal if they are too many, or null. */
  readonly reserve = (bytes: number): Answer | null => {
    const held = this.actions.runs.bytes;
    if (bytes > held.available(this.account)) return refusal(503, 'Overloaded', tooManyRuns);
    held.add(this.account, bytes);
    this.reservedBytes += bytes;
    return this.share.reserve(bytes);
  };

  /** Submits the run. An action holds its part of the caller's quota until it ends, and a route until `release`. */
  run(input: Job['input'], key?: string, route?: RouteCaller): RunHandle {
    const { name, tenantId, address, credentials } = this.arrival;
    const { definition, account, holder, lapsed } = this;
    const caller = callerOf(holder);
    const mayRepeat = key !== undefined;
    const runId = mayRepeat
      ? createHash('sha256')
          .update(JSON.stringify([tenantId, caller, name, key, input]))
          .digest('hex')
          .slice(0, 32)
      : randomUUID();
    this.runOwnsShare = route === undefined;
    this.unreserve();
    const job = {
      name,
      tenantId,
      caller,
      claims: holder?.signIn?.claims,
      address,
      runId,
      attempt: 1,
      mayRepeat,
      input,
    };
    // Give the run no expiry if the credentials have no `lapsed` check, as in a test database, whose tokens stay valid.
    const expiresAtMs = credentials?.lapsed === undefined ? undefined : credentials.caller.expiresAtMs;
    const handle = this.actions.runs.submit({ job, definition, account, holder, lapsed, expiresAtMs, route });
    if (this.runOwnsShare) void handle.ended.then(this.share.end);
    return handle;
  }

  release(): void {
    this.unreserve();
    if (!this.runOwnsShare) this.share.end();
  }

  private unreserve(): void {
    if (this.reservedBytes > 0) this.actions.runs.bytes.add(this.account, -this.reservedBytes);
    this.reservedBytes = 0;
  }

  /** Gives the end of a run the form of a mutation's result, so that the SDK and the HTTP API convert both alike. */
  resultOf(end: RunEnd): CallResult {
    if (end.type !== 'ok') return { type: 'failure', failure: this.failureOf(end) };
    const outcome = { ok: true, result: { row: { json: end.json } }, ...end.seen };
    return { type: 'outcome', outcome } as unknown as CallResult;
  }

  failureOf(end: Exclude<RunEnd, { type: 'ok' }>): CallFailure {
    switch (end.type) {
      case 'rejected':
        return {
          code: 'FunctionRejected',
          message: '',
          details: { json: end.json },
          position: end.seen.position,
          outcome: end.mayHaveWritten ? 'unknown' : 'not-applied',
          retryable: false,
        };
      case 'refused':
        return {
          code: 'InvalidCommand',
          message: end.message,
          details: { fields: end.fields },
          outcome: 'not-applied',
          retryable: false,
        };
      case 'notRun': {
        const { code = 'Overloaded', message } = end;
        return { code, message, outcome: 'not-applied', retryable: code === 'Overloaded' };
      }
      case 'interrupted':
      case 'failed': {
        // Show a handler's error only to a caller who may read all tables, because it can quote any row of the tenant.
        const reason =
          end.type === 'interrupted' || readsAllTables(this.holder) ? `: ${end.message}` : "; see the node's log";
        const message = `the ${this.arrival.kind} "${this.arrival.name}" failed${reason}`;
        return { code: 'FunctionFailed', message, outcome: 'unknown', retryable: false };
      }
      default:
        return unreachable(end);
    }
  }
}
