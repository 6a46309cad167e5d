import { type ProcessCluster, WorkloadProcess } from '@kimberlite/drill';
import { counted, fail, listTenants, reportOf, withClient } from '@kimberlite/tooling';

const violationsShownMax = 20;

export interface Invariants {
  readonly workload: WorkloadProcess;
  readonly tenants: readonly number[] | 'all';
}

const asFaulty =
  (prefix: string) =>
  (error: unknown): never => {
    throw fail('WorkloadInvalid', prefix + reportOf(error).message);
  };

/** Loads a workload file in a separate process, which the caller must close. */
export const loadWorkload = (file: string, directory: string): Promise<WorkloadProcess> =>
  WorkloadProcess.load(file, { directory }).catch(asFaulty(''));

/**
 * Checks the workload's invariants on the restored tenants, and returns a description of what was checked. Rejects if
 * an invariant fails, or if none could be checked.
 */
export async function checkInvariants(
  { workload, tenants }: Invariants,
  { endpoints, access }: ProcessCluster,
): Promise<string> {
  const { rows } = await withClient({ urls: endpoints, token: access.token, tls: access.tls }, listTenants);
  const restored = rows.map((row) => Number(row['tenantId']));
  const chosen = tenants === 'all' ? restored : tenants;
  const [checked, violations] = [new Set<string>(), [] as string[]];
  for (const tenantId of chosen) {
    if (!restored.includes(tenantId))
      throw fail(
        'TenantNotFound',
        `The restored data has no tenant ${tenantId}.`,
        "Name the application's tenants with --tenant.",
      );
    const results = await workload
      .checkInvariants({ endpoints, access, tenantId })
      .catch(asFaulty(`In tenant ${tenantId}: `));
    for (const { name, place, checks, violation } of results) {
      if (checks > 0) checked.add(name);
      if (violation !== null) violations.push(`"${name}" (${place}) fails in tenant ${tenantId}: ${violation.message}`);
    }
    if (violations.length >= violationsShownMax) break;
  }
  if (violations.length > 0) throw fail('InvariantFailed', violations.join('\n'));
  if (checked.size === 0)
    throw fail(
      'WorkloadInvalid',
      'No invariant was checked.',
      'It needs a tenant, and `invariants` in the workload: final ones do not apply.',
    );
  return `${checked.size} held in ${chosen.length === 1 ? `tenant ${chosen[0]}` : counted(chosen.length, 'tenant')}`;
}
