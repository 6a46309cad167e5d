import { randomInt } from 'node:crypto';
import { errorMessage } from '@kimberlite/base/internal';
import { connect, KimberliteError } from '@kimberlite/client';
import type { TenantCustody } from '@kimberlite/tooling';
import type { ClusterAccess } from './cluster-access.ts';

/** Drill tenants have ids far from those that operators choose by hand. */
const tenantIdMin = 1_000_000_000;
/** How many random ids to try. Even one collision is rare. */
const attemptsMax = 10;
const cleanUpMsMax = 10_000;

export interface DrillTenantOptions {
  readonly endpoints: readonly string[];
  readonly access?: ClusterAccess;
  readonly custody?: TenantCustody | undefined;
  readonly signal?: AbortSignal;
  readonly onProgress?: (line: string) => void;
}

/** The tenant of a drill on an existing cluster. A tenant that the drill did not create is never used or deleted. */
export class DrillTenant {
  private readonly options: DrillTenantOptions;
  private id: number | null = null;

  constructor(options: DrillTenantOptions) {
    this.options = options;
  }

  /** Creates the tenant under an unused id, and returns that id. */
  async create(pickId = (): number => tenantIdMin + randomInt(tenantIdMin)): Promise<number> {
    const { endpoints, access, custody, signal, onProgress } = this.options;
    await using db = await connect({ ...access, endpoints: [...endpoints], ...(signal && { signal }) });
    for (let attempt = 1; ; attempt++) {
      const tenantId = pickId();
      await custody?.add(tenantId);
      try {
        await db.createTenant({ tenantId, name: `drill ${tenantId}` }, signal && { signal });
        this.id = tenantId;
        return tenantId;
      } catch (error) {
        if (!(error instanceof KimberliteError)) throw error;
        if (error.outcome === 'unknown')
          onProgress?.(`an empty tenant named "drill ${tenantId}" may exist; remove it with DeleteTenant`);
        else await custody?.release(tenantId);
        if (error.code !== 'TenantAlreadyExists' || attempt === attemptsMax) throw error;
      }
    }
  }

  /** Leaves the tenant for the operator to inspect. */
  async keep(): Promise<void> {
    if (this.id !== null) await this.options.custody?.release(this.id);
  }

  /** Deletes the tenant if it was created, also after an abort. Reports a failure instead of throwing. */
  async remove(): Promise<void> {
    if (this.id === null) return;
    const { endpoints, access, custody, onProgress } = this.options;
    const signal = AbortSignal.timeout(cleanUpMsMax);
    try {
      await using db = await connect({ ...access, endpoints: [...endpoints], signal });
      await db.deleteTenant(this.id, { signal });
      await custody?.release(this.id);
    } catch (error) {
      if (error instanceof KimberliteError && error.code === 'TenantNotFound') return custody?.release(this.id);
      const reason = errorMessage(error);
      const rest = custody === undefined ? 'remove it with DeleteTenant' : 'the hosts will delete it';
      onProgress?.(`the drill's tenant ${this.id} may still exist: ${reason}; ${rest}`);
    }
  }
}
