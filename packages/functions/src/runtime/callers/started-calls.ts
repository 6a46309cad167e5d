import { isDerivedRunId } from '@kimberlite/kernel';
import type { CallerOrVisitor } from '../../context.ts';
import { isKeyOfRun } from './call-keys.ts';
import type { CallIdentity } from './derived-ids.ts';

interface Job {
  readonly tenantId: number;
  readonly caller: CallerOrVisitor;
  readonly runId: string;
  /** The log time at which a mutation started the action. Absent for other runs. */
  readonly startedAt?: number;
}

const entryOf = (tenantId: number, { id, role, issuer }: CallerOrVisitor, key: string): string =>
  JSON.stringify([tenantId, id, role, issuer, key]);

/**
 * Tracks the mutation calls that started (background) actions have in flight, so that the mutation can look up its
 * `CallIdentity`. The action and the mutation both run on the primary, so the identity need not travel with the call.
 *
 * The action's start time is part of the identity, because an application may reuse a `runId` such as `renew:42` every
 * month. It is left out for a `runId` from `DerivedIds`, which is already unique, and which a restored cluster starts
 * at another time.
 */
export class StartedCalls {
  private readonly identities = new Map<string, CallIdentity>();

  /** Returns a function to call when the call has ended, or undefined if the call has no identity. */
  add({ tenantId, caller, runId, startedAt }: Job, name: string, key: string | undefined): (() => void) | undefined {
    if (startedAt === undefined || key === undefined || !isKeyOfRun(key, name, runId)) return undefined;
    const entry = entryOf(tenantId, caller, key);
    const identity = (): string => `${tenantId} ${key} ${isDerivedRunId(runId) ? '' : startedAt}`;
    this.identities.set(entry, identity);
    return () => {
      // Leave the entry if the action's next attempt has replaced it.
      if (this.identities.get(entry) === identity) this.identities.delete(entry);
    };
  }

  identityOf(tenantId: number, caller: CallerOrVisitor, key: string): CallIdentity | undefined {
    return this.identities.size === 0 ? undefined : this.identities.get(entryOf(tenantId, caller, key));
  }
}
