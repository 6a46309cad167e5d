import { type Account, FairQueue, type Lane } from '@kimberlite/base/internal';
import type { ActionQueue } from '@kimberlite/wire';
import type { Logger } from '../context/ports.ts';
import type { ActionPort } from '../context/action-port.ts';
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
type Backlog = Lane<{ lastName: string; hasWarned: boolean }, Account<number>>;

interface Round<State> {
  readonly state: State;
  readonly proposal: Proposal;
  readonly names: readonly string[];
  free: number;
}

/** Chooses the ready actions to lease: in rotation between tenants, and between the actions of each. */
export class Rotation<State> {
  private readonly options: RotationOptions<State>;
  /** One lane for each tenant. A paused one had nothing that could begin. */
  private readonly backlogs = new FairQueue<Backlog['work'], Account<number>>(() => ({
    lastName: '',
    hasWarned: false,
  }));
  private holders = 0;

  constructor(options: RotationOptions<State>) {
    this.options = options;
  }

  get hasNext(): boolean {
    return this.backlogs.readyCount > 0;
  }

  get hasBacklog(): boolean {
    return !this.backlogs.isEmpty;
  }

  wake(tenantId: number): void {
    this.backlogs.resume(this.backlogs.open({ tenant: tenantId, caller: null }));
  }

  /** Call it now and then, because the module and the free slots change without notice. */
  wakeAll(): void {
    for (const backlog of this.backlogs.all()) this.backlogs.resume(backlog);
  }

  clear(): void {
    for (const backlog of this.backlogs.all()) this.backlogs.close(backlog);
  }

  /** Adds new leases to the proposal. Returns false if it has run out of slots. */
  fill(state: State, proposal: Proposal, nowUs: number): boolean {
    const { port, queue } = this.options;
    if (!this.hasNext) return true;
    const round = { state, proposal, names: port.names(), free: port.free() };
    let left = Math.min(this.backlogs.readyCount, tenantsPerOpMax);
    for (let backlog = this.backlogs.next(); backlog !== undefined; backlog = this.backlogs.next()) {
      if (round.free <= 0 && round.names.length > 0) return false;
      if (left === 0 || proposal.space === 0) break;
      this.backlogs.pause(backlog);
      const share = Math.ceil(Math.min(proposal.space, round.free) / left--);
      const heldUntil = queue.heldUntil(state, backlog.account.tenant);
      if (heldUntil === Number.POSITIVE_INFINITY) this.backlogs.close(backlog);
      if (heldUntil > nowUs) continue;
      if (unlessLost(() => this.serve(round, backlog, share), false)) this.backlogs.resume(backlog);
    }
    return true;
  }

  /** Leases up to `share` of a tenant's actions, and returns whether there was any. */
  private serve(round: Round<State>, backlog: Backlog, share: number): boolean {
    const { queue, leases, nonce } = this.options;
    const { state, proposal, names } = round;
    const tenantId = backlog.account.tenant;
    const first = names.indexOf(backlog.work.lastName) + 1;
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
      backlog.work.lastName = turn.name;
      round.free -= 1;
      taken += 1;
    }
    if (taken === 0) this.review(round, tenantId, backlog);
    return taken > 0;
  }

  private review({ state, names }: Round<State>, tenantId: number, backlog: Backlog): void {
    const ready = [...this.options.queue.readyActions(state, tenantId).keys()];
    if (ready.length === 0) this.backlogs.close(backlog);
    const action = ready.find((name) => !names.includes(name));
    if (action !== undefined && !backlog.work.hasWarned)
      this.options.logger.write('warn', 'started actions wait, because the module lacks their action', {
        tenantId,
        action,
      });
    backlog.work.hasWarned = action !== undefined;
  }
}
