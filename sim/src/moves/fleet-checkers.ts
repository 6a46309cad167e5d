import { actions } from '../checkers/actions.ts';
import { callOrder } from '../checkers/call-order.ts';
import { calls, trackPositions } from '../checkers/calls.ts';
import type { Checker, Fail, World } from '../checkers/checker.ts';
import { linearizability } from '../checkers/client-checkers.ts';
import { constraints } from '../checkers/constraints.ts';
import { timers, topics } from '../checkers/deliveries.ts';
import { expiry } from '../checkers/expiry.ts';
import { idempotency } from '../checkers/idempotency.ts';
import { createCheckers, relatedTables } from '../checkers/index.ts';
import { jobs } from '../checkers/jobs.ts';
import { issueOrder, logOrder } from '../checkers/log-order.ts';
import { operationsOnce } from '../checkers/operations.ts';
import { projections } from '../checkers/projections.ts';
import { documentReads, type Readable, type Reference } from '../checkers/reference.ts';
import { serializability } from '../checkers/serializability.ts';
import { stock } from '../checkers/stock.ts';
import { tickets } from '../checkers/tickets.ts';
import { watches } from '../checkers/watches.ts';
import { actionTenants } from '../workloads/actions.ts';
import { documentTenant } from '../workloads/documents.ts';
import { programTenants } from '../workloads/programs.ts';
import { projectTenant } from '../workloads/project-schema.ts';
import { ticketTenant } from '../workloads/tickets.ts';
import type { WorkloadOptions } from '../workloads/workload.ts';
import { tenantsOf } from './moves-plan.ts';
import { TenantLedger } from './tenant-ledger.ts';

/** The checkers of the workloads that use this tenant. */
function modelsOf(ledger: TenantLedger, world: World, fail: Fail): readonly Checker[] {
  const { tenantId } = ledger;
  const readable: Readable = (state) => ledger.stateAt(state.position) ?? state;
  if (programTenants.includes(tenantId)) return [serializability(world, ledger, fail, readable)];
  if (actionTenants.includes(tenantId)) return [actions(world, ledger, fail)];
  if (tenantId === projectTenant) return relatedTables(world, ledger, fail, readable);
  if (tenantId === ticketTenant) return tickets(world, ledger, fail, readable);
  if (tenantId === documentTenant) return [documentReads({ at: (position) => ledger.stateAt(position) }, fail)];
  const [positions, operations] = [trackPositions(ledger), operationsOnce()];
  return [
    calls(ledger, positions, fail),
    logOrder(ledger, positions, operations, fail),
    issueOrder(fail),
    linearizability(operations, fail),
    expiry(ledger, fail),
    watches(ledger, tenantId, fail),
    projections(world, tenantId, fail),
    constraints(world, ledger, tenantId, fail, readable),
    jobs(ledger, fail),
    stock(ledger, fail),
    topics(ledger, fail),
    timers(ledger, fail),
  ];
}

/**
 * Wraps a tenant's checker for one cluster, so that it receives only that tenant's events. Client events reach it only
 * through the first cluster, where every tenant ends the run.
 */
function atSite(site: number, ledger: TenantLedger, model: Checker): Checker {
  const { tenantId } = ledger;
  return {
    ...(site === 0 ? model : { name: model.name }),
    executed: (execution) =>
      model.executed && ledger.isServed(site, execution.applied.state.position) && model.executed(execution),
    restored: (replica, state) => ledger.isServed(site, state.position) && model.restored?.(replica, state),
    journaled: (replica, line) =>
      (line.fields['tenantId'] ?? tenantId) === tenantId && model.journaled?.(replica, line),
    callSettled: (settled) =>
      'tenantId' in settled.call && settled.call.tenantId === tenantId && model.callSettled?.(settled),
    programEnded: (call) => call.tenantId === tenantId && model.programEnded?.({ ...call, floor: call.tenantFloor }),
  };
}

/**
 * The checkers of a run with two clusters. Each cluster has its own checkers of replication and storage, while each
 * workload's model follows its tenant from one cluster to the other.
 */
export class FleetCheckers {
  readonly tenants = new Map<TenantLedger, readonly Checker[]>();
  private readonly workload: WorkloadOptions;
  private readonly references: Reference[] = [];

  constructor(workload: WorkloadOptions) {
    this.workload = workload;
  }

  /** Creates one cluster's checkers. Call it for the first cluster, and then for the second. */
  readonly create = (world: World, fail: Fail): readonly Checker[] =>
    createCheckers(world, fail, (ledger, reference) => {
      const site = this.references.push(reference) - 1;
      for (const tenantId of site === 0 ? tenantsOf(this.workload) : []) {
        const own = new TenantLedger(tenantId, this.references, fail);
        this.tenants.set(own, [idempotency(own, fail), callOrder(world, own, fail), ...modelsOf(own, world, fail)]);
      }
      return [...this.tenants].flatMap(([own, models]) => {
        ledger.onEntry((entry) => own.add(site, entry));
        return models.map((model) => atSite(site, own, model));
      });
    });
}
