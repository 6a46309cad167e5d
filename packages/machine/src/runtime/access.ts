import { type AccessPolicy, clusterDenial } from '@kimberlite/adapter';
import type { Caller, Grant } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { ClientMessage } from '@kimberlite/wire';
import { versionsOf } from '../define-machine.ts';
import type { AnyMachine, MachineCaller } from '../definition.ts';
import { type Call, readCalls } from './calls.ts';
import type { MachineState } from './machine-state.ts';
import { readAsk, readSubscribe } from './requests.ts';

type Verdict = ReturnType<AccessPolicy<MachineState>['authorize']>;

const verdictOf = (message: string | null): Verdict =>
  message === null ? { allowed: true, audit: [] } : { allowed: false, message };

const anonymousPrefix = 'anonymous:';

/** A token with a subject acts only as that subject. Any other token acts only under anonymous ids. */
function identityDenial(grant: Grant, id: string): string | null {
  const subject = 'subject' in grant ? grant.subject : null;
  if (typeof subject === 'string' ? id === subject : id.startsWith(anonymousPrefix)) return null;
  return "the caller's id is not the subject of the token; connect a new client to change the subject";
}

/**
 * The caller that a query sees. It has the id that the client claims, if the token (`holder`) allows that id. If not,
 * it has the token's subject, or is anonymous.
 */
export function queryCaller(holder: Caller | undefined, claimed: string | null): MachineCaller {
  const isAllowed = claimed !== null && (holder === undefined || identityDenial(holder, claimed) === null);
  return { id: isAllowed ? claimed : (holder?.subject ?? anonymousPrefix) };
}

/**
 * The access rules of a cluster that runs a machine. A machine has no tenants or tables, so a token that is limited to
 * certain tenants or tables grants nothing.
 */
export function machineAccessPolicy(
  machine: AnyMachine,
  kernel: AccessPolicy<KernelState>,
): AccessPolicy<MachineState> {
  // A command needs the admin role if any version of the machine requires it, because it is not yet known which version
  // will apply the command.
  const versions = versionsOf(machine);
  const needsAdmin = ({ name }: Call): boolean => versions.some(({ access }) => access?.[name] === 'admin');
  const callDenial = (grant: Grant, call: Call): string | null =>
    (needsAdmin(call) ? clusterDenial(grant, call.name, 'admin') : clusterDenial(grant, 'the command', 'write')) ??
    identityDenial(grant, call.caller);

  const authorizeCalls = (grant: Grant, calls: readonly Call[]): Verdict => {
    const denials = calls.map((call) => callDenial(grant, call));
    const message = denials.find((denial) => denial !== null);
    if (message === undefined)
      return { allowed: true, audit: calls.filter(needsAdmin).map(({ name }) => ({ type: name })) };
    return { allowed: false, message, commands: denials.flatMap((denial, index) => (denial === message ? index : [])) };
  };

  /**
   * Decides whether `grant` allows a message for the machine. Returns null for any other message, which the kernel's
   * policy decides.
   */
  const authorize = (grant: Grant, message: ClientMessage): Verdict | null => {
    if (message.type === 'request' && message.request.number > 0) {
      const calls = readCalls(message.request.body);
      return calls && authorizeCalls(grant, calls);
    }
    if (message.type === 'query')
      return readAsk(message.query.body) && verdictOf(clusterDenial(grant, 'the query', 'read'));
    const wanted = message.type === 'watch' ? readSubscribe(message.body) : null;
    if (wanted === null) return null;
    const denial = clusterDenial(grant, 'the subscription', 'read');
    return verdictOf(denial ?? (wanted.type === 'Inbox' ? identityDenial(grant, wanted.name) : null));
  };

  return {
    authorize: (grant, message) => authorize(grant, message) ?? kernel.authorize(grant, message),
    isRevoked: (state, caller) => kernel.isRevoked(state.kernel, caller),
    revocationsVersion: (state) => kernel.revocationsVersion(state.kernel),
  };
}
