import { assert } from '@kimberlite/base';
import type { Finding } from './exploration.ts';
import type { Violation } from './property.ts';
import type { Subject } from './replica-fields.ts';
import { spellOut } from './schedule.ts';
import { type PathStep, StateSpace, type StateSpaceOptions, stateWords, type Successor } from './state-space.ts';
import { NumberList } from './tables.ts';
import { replicaCount } from './world.ts';

export interface ConvergenceOptions extends StateSpaceOptions {
  /** The search stops at this many states, because it keeps all states and transitions in memory. */
  readonly statesMax: number;
}

export interface ConvergenceCounts {
  readonly states: number;
  /** States in which the replicas agree. */
  readonly settled: number;
}

const noParent = 0xffff_ffff;

/**
 * Checks that the replicas can always converge. Visits every state of a world and looks for one from which no
 * crash-free schedule leads to three replicas in normal status with the same view and the same fully committed log. A
 * finding in a world's last view may be caused by its bounds; confirm it in a world with one more view change.
 */
export class Convergence {
  finding: Finding | null = null;
  readonly options: ConvergenceOptions;
  private readonly space: StateSpace;
  private readonly numbers = new Map<string, number>();
  private readonly states: Uint32Array[] = [];
  private readonly parents = new NumberList();
  private readonly parentEvents = new NumberList();
  private readonly parentReplicas = new NumberList();
  /** Transitions other than crashes, as pairs of state numbers. */
  private readonly from = new NumberList();
  private readonly to = new NumberList();
  private expanded = 0;
  private settled = 0;

  constructor(options: ConvergenceOptions) {
    this.options = options;
    this.space = new StateSpace(options);
    this.intern(this.space.root, this.space.digest(this.space.root), { from: noParent, event: 0, replica: 0 });
  }

  get counts(): ConvergenceCounts {
    return { states: this.states.length, settled: this.settled };
  }

  get isFull(): boolean {
    return this.states.length >= this.options.statesMax;
  }

  get isDone(): boolean {
    return this.finding !== null || this.expanded === this.states.length;
  }

  /** Expands up to `states` states. The call that finishes the search also checks convergence. */
  advance(states: number): void {
    for (let i = 0; i < states && !this.isDone && !this.isFull; i++) {
      const state = this.states[this.expanded];
      assert(state !== undefined, 'every visited state is stored');
      this.space.successors(state, this.visit);
      this.expanded += 1;
    }
    if (this.isDone && this.finding === null) this.checkConvergence();
  }

  private readonly visit = ({ replica, event, state, digest, violation }: Successor): void => {
    if (violation !== null) {
      this.finding ??= this.found(violation, this.expanded, this.space.pathStep(replica, event, state));
      return;
    }
    const to = this.intern(state, digest, { from: this.expanded, event, replica });
    if (this.space.events.at(event).type === 'crash') return;
    this.from.push(this.expanded);
    this.to.push(to);
  };

  /** Returns the number of a state, adding the state if it is new. */
  private intern(
    state: Uint32Array,
    digest: Uint32Array,
    by: { readonly from: number; readonly event: number; readonly replica: number },
  ): number {
    const key = digest.join();
    const known = this.numbers.get(key);
    if (known !== undefined) return known;
    const number = this.states.length;
    this.numbers.set(key, number);
    this.states.push(state.slice());
    this.parents.push(by.from);
    this.parentEvents.push(by.event);
    this.parentReplicas.push(by.replica);
    return number;
  }

  private checkConvergence(): void {
    const stuck = this.leadingToAgreement().indexOf(0);
    if (stuck < 0) return;
    const message = 'from here no schedule leads to three replicas that agree';
    this.finding = this.found({ property: 'converges', message }, stuck, null);
  }

  /** Marks every state that can reach agreement, by searching backwards from the states that agree. */
  private leadingToAgreement(): Uint8Array {
    const settling = new Uint8Array(this.states.length);
    const left: number[] = [];
    for (const [number, state] of this.states.entries()) {
      if (!agree(this.replicasIn(state))) continue;
      settling[number] = 1;
      left.push(number);
    }
    this.settled = left.length;
    const into = this.eventsInto();
    for (let at = left.pop(); at !== undefined; at = left.pop()) {
      for (let edge = into.first[at] as number; edge !== 0; edge = into.next[edge] as number) {
        const before = this.from.get(edge - 1);
        if (settling[before] === 1) continue;
        settling[before] = 1;
        left.push(before);
      }
    }
    return settling;
  }

  /** The incoming transitions of each state as a linked list. Transitions are numbered from 1, and 0 ends a list. */
  private eventsInto(): { readonly first: Uint32Array; readonly next: Uint32Array } {
    const first = new Uint32Array(this.states.length);
    const next = new Uint32Array(this.to.length + 1);
    for (let edge = 1; edge <= this.to.length; edge++) {
      const to = this.to.get(edge - 1);
      next[edge] = first[to] as number;
      first[to] = edge;
    }
    return { first, next };
  }

  private replicasIn(state: Uint32Array): readonly Subject[] {
    return Array.from({ length: replicaCount }, (_, i) => this.space.locals.at(state[i] as number).replica);
  }

  private found(violation: Violation, number: number, last: PathStep | null): Finding {
    const path: PathStep[] = last === null ? [] : [last];
    for (let at = number; this.parents.get(at) !== noParent; at = this.parents.get(at)) {
      const state = this.states[at];
      assert(state !== undefined && state.length === stateWords, 'every visited state is stored');
      path.push(this.space.pathStep(this.parentReplicas.get(at), this.parentEvents.get(at), state));
    }
    return { violation, schedule: spellOut(this.options, path.reverse()) };
  }
}

/** Three replicas in normal status in one view, with one log, and its primary has committed and executed all of it. */
function agree(replicas: readonly Subject[]): boolean {
  const [first] = replicas;
  if (first === undefined) return false;
  const { view, head } = first;
  const id = first.wal.entries.get(head)?.id;
  const alike = replicas.every((r) => r.status === 'normal' && r.view === view && r.head === head);
  if (!alike || !replicas.every((r) => r.wal.entries.get(head)?.id === id)) return false;
  const primary = replicas[view % replicaCount];
  return primary?.commit === head && primary.applied === head;
}
