import type { ActionQueue } from '@kimberlite/wire';
import type { Logger } from '../ports.ts';
import type { ActionPort } from './action-port.ts';
import type { Leases, Proposal } from './leases.ts';
import { unlessLost } from './unless-lost.ts';

/** The tenants that are looked at for one op. */
const tenantsPerOpMax = 64;

export interface RotationOptions<State> {
  readonly queue: ActionQueue<State>;
  readonly port: ActionPort;
  readonly leases: Leases;
  readonly logger: Logger;
  /** Unique to this boot. */
  readonly nonce: string;
}

/** What is remembered of a tenant while it has ready actions. */
interface Backlog {
  lastName: string;
  hasWarned: boolean;
}

interface Round<State> {
  readonly state: State;
  readonly proposal: Proposal;
  readonly names: readonly string[];
  free: number;
}

/** Chooses the ready actions to lease: in rotation between tenants, and between the actions of each. */
export class Rotation<State> {
  private readonly options: RotationOptions<State>;
  private readonly backlogs = new Map<number, Backlog>();
  /** The tenants to look at, in order. The others with a backlog had nothing that could begin. */
  private readonly next = new Set<number>();
  private holders = 0;

  constructor(options: RotationOptions<State>) {
    this.options = options;
  }

  get hasNext(): boolean {
    return this.next.size > 0;
  }

  get hasBacklog(): boolean {
    return this.backlogs.size > 0;
  }

  wake(tenantId: number): void {
    if (!this.backlogs.has(tenantId)) this.backlogs.set(tenantId, { lastName: '', hasWarned: false });
    this.next.add(tenantId);
  }

  /** Call it now and then, because the module and the free slots change without notice. */
  wakeAll(): void {
    for (const tenantId of this.backlogs.keys()) this.next.add(tenantId);
  }

  clear(): void {
    this.backlogs.clear();
    this.next.clear();
  }

  /** Adds new leases to the proposal. Returns false if it has run out of slots. */
  fill(state: State, proposal: Proposal, nowUs: number): boolean {
    const { port, queue } = this.options;
    const round = { state, proposal, names: port.names(), free: port.free() };
    let left = Math.min(this.next.size, tenantsPerOpMax);
    for (const tenantId of this.next) {
      if (round.free <= 0 && round.names.length > 0) return false;
      if (left === 0 || proposal.space === 0) break;
      this.next.delete(tenantId);
      const share = Math.ceil(Math.min(proposal.space, round.free) / left--);
      const heldUntil = queue.heldUntil(state, tenantId);
      if (heldUntil === Number.POSITIVE_INFINITY) this.backlogs.delete(tenantId);
      if (heldUntil > nowUs) continue;
      if (unlessLost(() => this.serve(round, tenantId, share), false)) this.next.add(tenantId);
    }
    return true;
  }

  /** Leases up to `share` of a tenant's actions, and returns whether there was any. */
  private serve(round: Round<State>, tenantId: number, share: number): boolean {
    const { queue, leases, nonce } = this.options;
    const { state, proposal, names } = round;
    const backlog = this.backlogs.get(tenantId) as Backlog;
    const first = names.indexOf(backlog.lastName) + 1;
    const turns = [...names.slice(first), ...names.slice(0, first)].map((name) => ({
      name,
      runs: queue.readyRuns(state, tenantId, name),
    }));
    let taken = 0;
    for (let turn = turns.shift(); turn !== undefined && taken < share && proposal.space > 0; turn = turns.shift()) {
      const runId = leases.admits(tenantId, turn.name, round.free) ? turn.runs.next().value : undefined;
      if (runId === undefined) continue;
      turns.push(turn);
      // An attempt of this primary may have outlasted its lease.
      const action = leases.has(tenantId, runId) ? undefined : queue.find(state, tenantId, runId);
      if (action === undefined) continue;
      proposal.add(leases.add(action, `${nonce}:${++this.holders}`));
      backlog.lastName = turn.name;
      round.free -= 1;
      taken += 1;
    }
    if (taken === 0) this.review(round, tenantId, backlog);
    return taken > 0;
  }

  private review({ state, names }: Round<State>, tenantId: number, backlog: Backlog): void {
    const ready = [...this.options.queue.readyActions(state, tenantId).keys()];
    if (ready.length === 0) this.backlogs.delete(tenantId);
    const action = ready.find((name) => !names.includes(name));
    if (action !== undefined && !backlog.hasWarned)
      this.options.logger.write('warn', 'started actions wait, because the module lacks their action', {
        tenantId,
        action,
      });
    backlog.hasWarned = action !== undefined;
  }
}
