import {
  type Caller,
  commandsPerRequestMax,
  type Grant,
  protocolVersion,
  type SignIn,
  unreachable,
} from '@kimberlite/base';
import {
  type ClientCommand,
  type Invoke,
  isRevoked,
  isSignedOut,
  type KernelState,
  type RecentSignOuts,
  signOutsBetween,
} from '@kimberlite/kernel';
import {
  type ClientMessage,
  decodeBody,
  decodeQuery,
  hasCallToken,
  type QueryCall,
  readCommands,
  readQueryCall,
} from '@kimberlite/wire/internal';
import type { AdmittedCommands } from '../state-machine/admitted-commands.ts';
import { isInvoke, tenantOf } from '../state-machine/request-load.ts';
import { relatedCommandDenial, relatedQueryDenial } from './related-tables.ts';
import { callDenial, commandDenial, needsAdmin, queryDenial, watchDenial } from './rules.ts';

export interface Denial {
  readonly allowed: false;
  readonly message: string;
  /** For a request, the indexes of the commands to which the message applies. The client resends the others. */
  readonly commands?: readonly number[];
}

/** The type and target of an administrative command, without user data. */
export type AuditEntry = Readonly<Record<string, unknown>>;

export type Verdict = Denial | { readonly allowed: true; readonly audit: readonly AuditEntry[] };

export type FunctionCall = Invoke | QueryCall;

/** Finds the calls to functions in a message. A request must have passed `admit`. */
export interface CallPolicy {
  /**
   * Whether any call in the message has a token of its own. For such a call, `AccessPolicy.authorize` checks only the
   * tenant, and the host checks the rest against that token.
   */
  readonly hasTokens: (message: ClientMessage) => boolean;
  /** Returns one item for each command, query or watch in the message: its function call, or null if it is not one. */
  readonly of: (message: ClientMessage) => readonly (FunctionCall | null)[];
  readonly denial: (grant: Grant, call: FunctionCall) => string | null;
}

/** The part of access control that must understand a state machine's commands and state. */
export interface AccessPolicy<State> {
  /**
   * Why the grant rules out a request body that has not been validated, or null. It is cheap whatever the body holds.
   */
  readonly screen?: (grant: Grant, body: Uint8Array) => string | null;
  /**
   * Decides whether the grant allows the message. A request must have passed `admit`, with its checksum verified.
   * Without `state`, the rules that need the schema are skipped, which is safe because a replica without a state serves
   * nothing.
   */
  readonly authorize: (grant: Grant, message: ClientMessage, state?: State) => Verdict;
  /** Finds and authorizes function calls. If absent, callers without a token (visitors) can do nothing. */
  readonly calls?: CallPolicy;
  /** Whether the request stores a release, which deploys code. The request must have passed `admit`. */
  readonly storesRelease?: (request: Parameters<AdmittedCommands['bodyOf']>[0]) => boolean;
  readonly isRevoked: (state: State, caller: Caller) => boolean;
  /** Changes whenever `isRevoked` may have become true for a caller. */
  readonly revocationsVersion: (state: State) => number;
  /** The revocations that tenants make themselves. */
  readonly signOuts?: {
    /** Whether a sign-out covers this sign-in, so that its token is no longer valid. May throw `SegmentUnavailable`. */
    readonly cover: (state: State, signIn: SignIn) => boolean;
    /**
     * Returns an opaque snapshot of the sign-outs. It is a different object whenever `cover` may have become true for a
     * token.
     */
    readonly mark: (state: State) => object;
    /**
     * The subjects and sessions that may have been signed out since `mark` returned this snapshot. Null means that any
     * may have been.
     */
    readonly since: (state: State, mark: object) => ReadonlySet<string | null> | null;
  };
}

const allowed: Verdict = { allowed: true, audit: [] };
const verdictOf = (message: string | null): Verdict => (message === null ? allowed : { allowed: false, message });

const auditedFields =
  /^(type|tenantId|table|index|projection|timer|everyMs|tokenId|subject|budgetBytes|quota.*|idempotencyWindow|retain.*|frozen|move|step|cluster|endpoints|copy)$/;
const auditEntry = (command: ClientCommand): AuditEntry =>
  Object.fromEntries(Object.entries(command).filter(([name]) => auditedFields.test(name)));

/**
 * Whether a command goes into the audit log. The steps that only copy data for a move or upload it for a deploy do not,
 * because there are thousands.
 */
const isAudited = (command: ClientCommand): boolean =>
  command.type === 'MoveTenant'
    ? command.step !== 'store' && command.step !== 'confirm'
    : command.type === 'StoreRelease'
      ? command.put.some(({ name }) => name === 'head')
      : needsAdmin(command);

const hasToken = (command: ClientCommand): boolean => isInvoke(command) && command.token !== undefined;

function authorizeCommands(grant: Grant, commands: readonly ClientCommand[], state: KernelState | undefined): Verdict {
  const denialOf = (command: ClientCommand): string | null =>
    hasToken(command)
      ? callDenial(grant, tenantOf(command), null)
      : (commandDenial(grant, command) ?? (state === undefined ? null : relatedCommandDenial(grant, command, state)));
  for (const command of commands) {
    const message = denialOf(command);
    if (message === null) continue;
    const denied = commands.flatMap((other, index) => (denialOf(other) === message ? index : []));
    return { allowed: false, message, commands: denied };
  }
  return grant.role === 'admin' ? { allowed: true, audit: commands.filter(isAudited).map(auditEntry) } : allowed;
}

/**
 * The most MessagePack values that are decoded from a body sent with the `call` role. A request full of function calls
 * has fewer, because each input is one string. A body with more would be denied anyway, and could take half a second to
 * decode.
 */
const callRoleValuesMax = 16 * commandsPerRequestMax;

function screen({ role }: Grant, body: Uint8Array): string | null {
  // A short body needs no decoding: every value takes at least a byte, so it cannot have too many.
  if (role !== 'call' || body.length <= callRoleValuesMax) return null;
  const decoding = decodeBody(body, protocolVersion, callRoleValuesMax);
  if (decoding.ok) return null;
  return `a token with the call role can only call functions, but this request holds something else (${decoding.error.message})`;
}

/**
 * Decodes a query or filter for authorization, or returns null if it is malformed. Null names no tenant, so a limited
 * token is denied, and only an unlimited one goes on to get the validation error.
 */
function decoded({ role }: Grant, body: Uint8Array): unknown {
  const value = decodeQuery(body, role === 'call' ? callRoleValuesMax : undefined);
  return value.ok ? value.value : null;
}

function readDenial(grant: Grant, body: Uint8Array, otherwise: typeof queryDenial): string | null {
  const call = readQueryCall(body);
  if (call === null) return otherwise(grant, decoded(grant, body));
  return callDenial(grant, call.tenantId, call.token === undefined ? call.name : null);
}

const callPolicy = (admitted: AdmittedCommands): CallPolicy => ({
  hasTokens: (message) =>
    message.type === 'request'
      ? message.request.number > 0 && admitted.bodyOf(message.request).commands.some(hasToken)
      : message.type === 'query' && hasCallToken(message.query.body),
  of: (message) => {
    if (message.type === 'query') return [readQueryCall(message.query.body)];
    if (message.type === 'watch') return [readQueryCall(message.body)];
    if (message.type !== 'request' || message.request.number === 0) return [];
    return admitted.bodyOf(message.request).commands.map((command) => (command.type === 'Invoke' ? command : null));
  },
  denial: (grant, call) => ('type' in call ? commandDenial(grant, call) : callDenial(grant, call.tenantId, call.name)),
});

export function kernelAccessPolicy(admitted: AdmittedCommands): AccessPolicy<KernelState> {
  const authorize = (grant: Grant, message: ClientMessage, state?: KernelState): Verdict => {
    switch (message.type) {
      case 'request': {
        const { number, checksum, body } = message.request;
        if (number === 0) return verdictOf(body.length === 0 ? null : 'a registration must not carry commands');
        const cached = admitted.peek(checksum);
        if (cached !== undefined) return authorizeCommands(grant, cached, state);
        const read = readCommands(body);
        return read.ok ? authorizeCommands(grant, read.value.commands, state) : verdictOf(read.error.message);
      }
      case 'query': {
        const denialOf = (_: Grant, query: unknown): string | null =>
          queryDenial(grant, query) ?? (state === undefined ? null : relatedQueryDenial(grant, query, state));
        return verdictOf(readDenial(grant, message.query.body, denialOf));
      }
      // Tables that a live query reaches through references are not checked here, because each of its runs checks them.
      case 'watch':
        return verdictOf(readDenial(grant, message.body, message.set === undefined ? watchDenial : queryDenial));
      // These concern only the caller's own connection. Every client needs the member list that `status` carries.
      case 'hello':
      case 'watch-more':
      case 'unwatch':
      case 'live-next':
      case 'presence':
      case 'cancel-query':
      case 'status':
        return allowed;
      default:
        return unreachable(message);
    }
  };
  return {
    screen,
    authorize,
    calls: callPolicy(admitted),
    storesRelease: (request) => admitted.bodyOf(request).commands.some(({ type }) => type === 'StoreRelease'),
    isRevoked,
    revocationsVersion: (state) => state.revocations.position,
    signOuts: {
      cover: isSignedOut,
      mark: (state) => state.revocations.signOuts,
      since: (state, mark) => signOutsBetween(mark as RecentSignOuts, state.revocations.signOuts),
    },
  };
}
