import { type RandomState, randomChance, randomInt, randomPick, unreachable } from '@kimberlite/base';
import {
  abortMove,
  type MoveAnswer,
  type MoveOutcome,
  type MoveRequest,
  moveStatus,
  moveTenant,
} from '@kimberlite/kernel';
import type { Cluster } from '../environment/cluster.ts';
import { randomHex128 } from '../random.ts';
import { documentTenant } from '../workloads/documents.ts';
import { type Answered, MoverLinks } from './mover-links.ts';
import type { MovesPlan } from './moves-plan.ts';
import type { TenantLedger } from './tenant-ledger.ts';

export interface OperatorOptions {
  readonly clusters: readonly [Cluster, Cluster];
  readonly ledger: TenantLedger;
  readonly plan: MovesPlan;
  readonly count: (what: string) => void;
}

const pauseUsMax = {
  betweenMoves: 1_000_000,
  beforeResume: 400_000,
  betweenFreezes: 10_000_000,
  frozen: 300_000,
} as const;
/**
 * The longest delay of a killed mover's last command. It is long enough for the command to arrive during a later move.
 */
const lateCommandUsMax = 3_000_000;
/** Multiplies the size of a part for the tenant with the documents, which is far larger than the others. */
const documentPartFactor = 16;
const moversMax = 3;
/**
 * The share of movers whose fence, which blocks the tenant's writes at the source, expires too soon, and the lengths of
 * such fences. Writes can then commit between the last copied part and the tenant's release.
 */
const shortFence = { rate: 0.3, ms: [1, 10, 100] } as const;
const abortRate = 0.25;
/**
 * Scales down the chance that a mover is killed, duplicated or aborted while it copies. Copying takes most of a move's
 * steps, and would otherwise get most of these faults.
 */
const copyingMishapFactor = 0.05;
const unfinishedPhases: ReadonlySet<unknown> = new Set(['leaving', 'released', 'arriving']);

const isCopying = (request: MoveRequest): boolean =>
  request.type === 'command' ? ['store', 'confirm'].includes(request.command.step) : request.type !== 'record';

/**
 * Moves one tenant to the other cluster and back with the production mover, which it randomly kills, resumes,
 * duplicates and aborts. It also freezes the tenant at times.
 */
export class Operator {
  lastNote = '';
  private readonly options: OperatorOptions;
  private readonly cluster: Cluster;
  private readonly random: RandomState;
  private readonly sites: readonly [MoverLinks, MoverLinks];
  /** The cluster that the current move starts from. */
  private from = 0;
  private started = 0;
  private running = 0;
  private isCalm = false;
  private isBack = false;
  private isFreezing = false;

  constructor(options: OperatorOptions) {
    const { clusters, ledger } = options;
    const linksTo = (cluster: Cluster): MoverLinks => new MoverLinks(clusters, cluster, ledger.tenantId);
    this.options = options;
    this.cluster = clusters[0];
    this.random = this.cluster.scheduler.random(`operator of tenant ${ledger.tenantId}`);
    this.sites = [linksTo(clusters[0]), linksTo(clusters[1])];
  }

  get isDone(): boolean {
    return this.isBack && !this.isFreezing;
  }

  start(): void {
    for (const { client } of this.sites) client.start();
    this.within(pauseUsMax.betweenMoves, () => this.nextMove());
    this.within(pauseUsMax.betweenFreezes, () => this.freeze());
  }

  /**
   * Stops disrupting the movers. Moves continue until the tenant has left the first cluster at least once and is back
   * in it.
   */
  calm(): void {
    this.isCalm = true;
  }

  private within(usMax: number, run: () => void): void {
    this.cluster.scheduler.after(randomInt(this.random, 1, this.isCalm ? usMax / 10 : usMax), run);
  }

  private note(text: string): void {
    this.lastNote = `tenant ${this.options.ledger.tenantId} from cluster ${this.from}: ${text}`;
    this.cluster.note('move', this.lastNote);
  }

  private get partBytes(): number {
    const { plan, ledger } = this.options;
    return plan.partBytes * (ledger.tenantId === documentTenant ? documentPartFactor : 1);
  }

  private site(number: number): MoverLinks {
    return this.sites[number === 0 ? 0 : 1];
  }

  private nextMove(): void {
    const { exists, home, arrivals, tenantId } = this.options.ledger;
    // Check that neither cluster has an unfinished move. A killed mover's delayed command can begin a move that no
    // mover continues.
    const isTidy = this.options.clusters.every(
      ({ primary }) => primary !== null && !unfinishedPhases.has(moveStatus(primary.state, tenantId)?.phase),
    );
    this.from = home;
    this.isBack = this.isCalm && (!exists || (home === 0 && arrivals.size > 0 && isTidy));
    if (this.isBack) return;
    if (exists) this.startMover(false);
    else this.within(pauseUsMax.betweenMoves, () => this.nextMove());
  }

  private startMover(aborts = !this.isCalm && randomChance(this.random, abortRate)): void {
    const { random } = this;
    const { ledger, plan, count } = this.options;
    const [number, startsAlone] = [++this.started, ++this.running === 1];
    const mover = (aborts ? abortMove : moveTenant)({
      tenantId: ledger.tenantId,
      move: randomHex128(random),
      source: this.site(this.from).address,
      target: this.site(1 - this.from).address,
      ...(!this.isCalm && randomChance(random, shortFence.rate) && { fenceMs: randomPick(random, shortFence.ms) }),
    });
    const note = (text: string): void => this.note(`${aborts ? 'aborter' : 'mover'} ${number} ${text}`);
    const step = (answer: MoveAnswer): void => {
      const { done, value } = mover.next(answer);
      if (done === true) {
        note(`ends with ${JSON.stringify(value)}`);
        count(value.type === 'failed' ? `failed: ${value.reason}` : value.type);
        return this.onEnded(value, startsAlone && number === this.started);
      }
      const mishapRate = this.isCalm ? 0 : plan.mishapRate * (isCopying(value) ? copyingMishapFactor : 1);
      const mishap = randomChance(random, mishapRate) ? randomPick(random, ['killed', 'duplicated'] as const) : null;
      if (mishap !== null) count(mishap);
      if (mishap === 'duplicated' && this.running < moversMax) this.startMover();
      if (mishap !== 'killed') return this.execute(value, note, step);
      note('is killed');
      if (value.type === 'command') this.sendLate(value, note);
      this.onEnded(null, false);
    };
    step({ type: 'done' });
  }

  private sendLate(request: MoveRequest, note: (text: string) => void): void {
    const { from } = this;
    this.within(
      randomPick(this.random, [10, lateCommandUsMax]),
      () => this.isCalm || this.execute(request, note, () => {}, from),
    );
  }

  private execute(request: MoveRequest, note: (text: string) => void, answered: Answered, from = this.from): void {
    const links = this.site('at' in request && request.at === 'target' ? 1 - from : from);
    switch (request.type) {
      case 'record':
        return links.record(answered);
      case 'part':
        return links.part(request, this.partBytes, answered);
      case 'command':
        return links.command(request.command, (answer) => {
          const what = `${request.command.step} ${answer.type}`;
          this.options.count(what);
          note(
            `of move ${request.command.move.slice(0, 8)}: ${what}${answer.type === 'rejected' ? `: ${answer.error.message}` : ''}`,
          );
          answered(answer);
        });
      case 'wait':
        return void this.cluster.scheduler.after(request.ms * 1000, () => answered({ type: 'done' }));
      case 'progress':
        return answered({ type: 'done' });
      default:
        return unreachable(request);
    }
  }

  /**
   * Handles the end of one mover. The move counts as over only if that mover ran alone, since another one may have
   * begun it again.
   */
  private onEnded(outcome: MoveOutcome | null, wasAlone: boolean): void {
    const { cluster } = this;
    if (outcome?.type === 'failed' && (outcome.reason === 'mismatch' || outcome.reason === 'undecided'))
      cluster.fail('moves', this.lastNote);
    if (--this.running > 0) return;
    if (!wasAlone || outcome === null || outcome.type === 'failed')
      return this.within(pauseUsMax.beforeResume, () => this.startMover());
    const { home } = this.options.ledger;
    if ((outcome.type === 'moved') === (home === this.from))
      cluster.fail('moves', `${this.lastNote}, but cluster ${home} owns it`);
    this.within(pauseUsMax.betweenMoves, () => this.nextMove());
  }

  private freeze(): void {
    if (this.isCalm) return;
    this.isFreezing = true;
    this.setFrozen(true, () => this.within(pauseUsMax.frozen, () => this.unfreeze()));
  }

  private unfreeze(): void {
    this.setFrozen(false, ({ type }) => {
      this.isFreezing = type !== 'applied' && this.options.ledger.exists;
      if (this.isFreezing) this.within(pauseUsMax.frozen, () => this.unfreeze());
      else this.within(pauseUsMax.betweenFreezes, () => this.freeze());
    });
  }

  private setFrozen(frozen: boolean, answered: Answered): void {
    const { home, tenantId } = this.options.ledger;
    this.options.count(frozen ? 'freeze' : 'unfreeze');
    this.site(home).command({ type: 'FreezeTenant', tenantId, frozen }, answered);
  }
}
