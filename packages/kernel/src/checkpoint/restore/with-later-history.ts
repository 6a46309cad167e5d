import { assert, type Feature, features, isInForce } from '@kimberlite/base';
import { tablesPerTenantMax } from '@kimberlite/language';
import { setColumns } from '../../commands/rows/write-row.ts';
import { keepIssuedIds, recordLostTenant } from '../../commands/tenants/issued-ids.ts';
import { Draft } from '../../draft/draft.ts';
import { isAway } from '../../state/gates.ts';
import { findTenant, type KernelState } from '../../state/state.ts';
import type { LaterHistory } from './later-history.ts';
import { withLaterRevocations } from './later-revocations.ts';
import { withLaterSignOuts } from './later-sign-outs.ts';
import { signInExpiryColumn } from './sign-in-tables.ts';

/**
 * Adds to a state that is being restored the ids that its cluster later issued, and the tokens that it later revoked.
 * It is deterministic, because each node restores separately and all must get equal states.
 */
export class WithLaterHistory {
  state: KernelState;
  /**
   * The protocol version that `state` needs. It starts as the version at the restore point, and rises only if an added
   * record requires that.
   */
  version: number;
  /** The revocations and sign-outs that were added. */
  revocations = 0;
  /** The ids of the tenants that were created after the target. */
  readonly lostTenants: number[] = [];
  /** What could not be stored. */
  readonly leftOut = {
    signOuts: 0,
    signIns: 0,
    tables: [] as { readonly tenantId: number; readonly name: string; readonly lastId: number }[],
  };
  private readonly versionMax: number;

  constructor(target: KernelState, later: LaterHistory, version: number, versionMax: number) {
    this.state = target;
    this.version = version;
    this.versionMax = Math.max(version, versionMax);
    if (later.end === undefined || later.end.position <= target.position) return;
    this.add(withLaterRevocations(target, later.end.revocations));
    const signOuts = [...later.signOuts.values()].filter(
      (row) => row.version > target.position && this.serves(row.tenantId),
    );
    if (signOuts.length > 0 && this.enable('sign-outs')) this.add(withLaterSignOuts(this.state, signOuts));
    else this.leftOut.signOuts = signOuts.length;
    const draft = new Draft(this.state);
    draft.enterVersion(version);
    this.keepIds(draft, later);
    for (const seen of later.signIns.values())
      if (seen.position > target.position && this.serves(seen.tenantId))
        this.endSignIns(draft, seen.tenantId, seen.name, seen.keys);
    this.state = draft.finish();
  }

  private add({ state, count }: { readonly state: KernelState; readonly count: number }): void {
    this.state = state;
    this.revocations += count;
  }

  private serves(tenantId: number): boolean {
    const tenant = findTenant(this.state, tenantId);
    return tenant !== undefined && !isAway(tenant);
  }

  /** Raises the version to the feature's, and returns false if that is not allowed. */
  private enable(feature: Feature): boolean {
    if (!isInForce(feature, this.versionMax)) return false;
    this.version = Math.max(this.version, features[feature]);
    return true;
  }

  private keepIds(draft: Draft, later: LaterHistory): void {
    const isLater = ({ position }: { readonly position: number }): boolean => position > draft.position;
    const lost = [...later.tenants.values()].filter(
      (each) => isLater(each) && draft.tenant(each.tenantId) === undefined,
    );
    // Keep table names and generated ids only for tenants that still exist in the latest known state. A deleted tenant
    // may have been erased, and its names must not come back.
    const lastIdsOf = new Map(
      lost
        .filter(({ position }) => position === later.end?.position)
        .map(({ tenantId }) => [tenantId, [] as [string, number][]]),
    );
    for (const table of [...later.lastIds.values()].filter(isLater)) {
      const { tenantId, name, lastId } = table;
      const ofLost = lastIdsOf.get(tenantId);
      if (ofLost === undefined && !this.serves(tenantId)) continue;
      const fits = draft.table(tenantId, name)?.lastId != null || this.enable('issued-ids');
      if (!fits || ofLost?.length === tablesPerTenantMax) this.leftOut.tables.push(table);
      else if (ofLost !== undefined) ofLost.push([name, lastId]);
      else {
        const problem = keepIssuedIds(draft, tenantId, [name, lastId], true);
        assert(problem === undefined, 'no quota applies to restored ids');
      }
    }
    for (const { tenantId, name } of lost) {
      this.lostTenants.push(tenantId);
      if (this.enable('issued-ids')) recordLostTenant(draft, tenantId, name, lastIdsOf.get(tenantId) ?? []);
    }
  }

  /**
   * Expires the sessions or one-time links that were deleted after the restore point: those whose keys are not in
   * `remaining`. It does not delete them, because that could cascade to the application's data.
   */
  private endSignIns(draft: Draft, tenantId: number, name: string, remaining: ReadonlySet<string>): void {
    const table = draft.table(tenantId, name);
    const column = table && signInExpiryColumn(draft, table);
    if (table === undefined || column === undefined) return;
    const ended: string[] = [];
    for (const at = table.rows.ascend(); at.key !== undefined; at.next())
      if (!remaining.has(at.key)) ended.push(at.key);
    for (const key of ended) {
      const own = draft.table(tenantId, name);
      const old = own?.rows.get(key);
      assert(own !== undefined && old !== undefined, 'a listed row exists');
      if (setColumns(draft, own, { key, old }, { [column]: 0 }, old.expiresAt) !== undefined) this.leftOut.signIns += 1;
    }
  }
}
