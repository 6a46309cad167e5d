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
 * The mutations that this node's started actions are waiting for. Both run on the primary, so a call need not carry its
 * identity.
 *
 * An application may use a `runId` such as `renew:42` every month, so the time of the start is part of the identity. A
 * derived id already names one piece of work, which a restored cluster starts at another time.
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
