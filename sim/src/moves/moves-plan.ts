import { type RandomState, randomInt, randomPick } from '@kimberlite/base';
import { drawFaults } from '../nemesis/draw.ts';
import type { FaultKind } from '../nemesis/kinds.ts';
import type { RunOptions } from '../options.ts';
import type { RunPlan } from '../plan.ts';
import { shuffled } from '../random.ts';
import { actionTenants } from '../workloads/actions.ts';
import { documentTenant } from '../workloads/documents.ts';
import { programTenants } from '../workloads/programs.ts';
import { projectTenant } from '../workloads/project-schema.ts';
import { ticketTenant } from '../workloads/tickets.ts';
import { simTenant, type WorkloadOptions } from '../workloads/workload.ts';

export interface MovesPlan {
  /** The tenants that move. The others stay in the first cluster. */
  readonly tenants: readonly number[];
  /** The kinds of fault in the second cluster. */
  readonly faults: readonly FaultKind[];
  /** The target size of each part in which a tenant's data is copied. */
  readonly partBytes: number;
  /** How far all clocks of the second cluster are ahead. */
  readonly clockLeadUs: number;
  /** The chance at each step that a mover is killed, duplicated or aborted. */
  readonly mishapRate: number;
}

/** The most tenants that move in one run. Each adds about as many ops as the workload has. */
export const movingTenantsMax = 3;

/**
 * The faults that are disabled when tenants move. A move needs the newest protocol version (no `upgrade`) and stable
 * endpoints (no `change-members`). The checkers must see the source release a tenant before the target activates it,
 * but they ignore a replica with corrupted memory (no `flip-state`).
 */
export const faultsWithoutMoves: readonly FaultKind[] = ['upgrade', 'change-members', 'flip-state'];

/** The tenants that a workload keeps for the whole run. */
export const tenantsOf = ({
  programRate,
  projectRate,
  actionRate,
  ticketRate,
  documents,
}: WorkloadOptions): readonly number[] => [
  simTenant,
  ...(programRate === undefined ? [] : programTenants),
  ...(projectRate === undefined ? [] : [projectTenant]),
  ...(actionRate === undefined ? [] : actionTenants),
  ...(ticketRate === undefined ? [] : [ticketTenant]),
  ...(documents === undefined ? [] : [documentTenant]),
];

/** Adds a second cluster to a plan. `random` is a stream of its own, so other plans do not depend on these draws. */
export function withMoves(random: RandomState, plan: RunPlan, options: RunOptions): RunPlan {
  const suited = (kinds: readonly FaultKind[]) => kinds.filter((kind) => !faultsWithoutMoves.includes(kind));
  // Make sure that every run with moves has timers, leases, retries, watches and a second tenant.
  const second = tenantsOf(plan.workload).length === 1 && { programRate: 0.3 };
  const workload = { deliveryRate: 0.2, leases: 1, ...second, ...plan.workload, sharedRate: 0.1 };
  const tenants = shuffled(random, tenantsOf(workload));
  return {
    ...plan,
    faults: suited(plan.faults),
    // Use only SDK clients, because the plain client cannot follow a tenant to another cluster.
    clients: plan.clients.map(() => 'sdk'),
    workload,
    watchers: plan.watchers ?? 1,
    exceeds: false,
    moves: {
      tenants: tenants.slice(0, randomInt(random, 1, Math.min(movingTenantsMax, tenants.length - 1))),
      faults: suited(options.faults ?? drawFaults(random, plan.nodes)),
      partBytes: randomPick(random, [1_024, 4_096, 16_384]),
      clockLeadUs: randomPick(random, [0, 50_000, 700_000]),
      mishapRate: randomPick(random, [0, 0.05, 0.15]),
    },
  };
}
