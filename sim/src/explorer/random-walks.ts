import { type RandomState, randomInt, seedRandom } from '@kimberlite/base';
import type { Finding } from './exploration.ts';
import type { LocalEvent } from './local.ts';
import { sometimesBit, sometimesProperties, type SometimesProperty, type Violation } from './property.ts';
import { spellOut } from './schedule.ts';
import { type PathStep, StateSpace, type StateSpaceOptions } from './state-space.ts';
import { VisitedSet } from './tables.ts';

export interface WalkOptions extends StateSpaceOptions {
  /** Seeds the random schedules. The n-th schedule depends only on the seed and n, not on the earlier schedules. */
  readonly seed: number;
  /** The most events in one walk. Most walks run out of events sooner. */
  readonly depthMax: number;
}

export interface WalkCounts {
  readonly walks: number;
  readonly steps: number;
  /** Distinct states seen. */
  readonly states: number;
  readonly deepest: number;
}

/** The state space's caches are dropped at this many local states, so that walks run in bounded memory. */
const localStatesMax = 200_000;
const statesKeptMax = 20_000_000;

/** The relative probability of an event. Crashes and timers are rare, or they would soon use up the world's bounds. */
function weightOf(event: LocalEvent): number {
  switch (event.type) {
    case 'crash':
      return 1;
    case 'timer':
      return 4;
    default:
      return 20;
  }
}

interface Choice {
  readonly replica: number;
  readonly event: number;
  readonly state: Uint32Array;
  readonly violation: Violation | null;
  readonly weight: number;
}

/** Runs long random schedules ("walks") in state spaces that are too large to search exhaustively. */
export class RandomWalks {
  finding: (Finding & { readonly walk: number }) | null = null;
  private readonly options: WalkOptions;
  private space: StateSpace;
  private visited = new VisitedSet();
  private walks = 0;
  private steps = 0;
  private states = 0;
  private deepest = 0;
  private hits = 0;

  constructor(options: WalkOptions) {
    this.options = options;
    this.space = new StateSpace(options);
  }

  get counts(): WalkCounts {
    const { walks, steps, states, deepest } = this;
    return { walks, steps, states, deepest };
  }

  get sometimes(): readonly SometimesProperty[] {
    return sometimesProperties.filter((property) => (this.hits & sometimesBit(property)) !== 0);
  }

  /** Runs `walks` more walks, or stops at a violation. */
  advance(walks: number): void {
    for (let i = 0; i < walks && this.finding === null; i++) this.walk();
  }

  private walk(): void {
    if (this.space.locals.size > localStatesMax) this.space = new StateSpace(this.options);
    if (this.visited.size > statesKeptMax) this.visited = new VisitedSet();
    const random = seedRandom((this.options.seed % 2 ** 31) * 2 ** 20 + this.walks);
    const path: PathStep[] = [];
    const state = this.space.root.slice();
    // Remember this walk's states and never revisit one. Requests and replies could otherwise cycle without progress.
    const walked = new VisitedSet();
    while (path.length < this.options.depthMax) {
      const choice = this.choose(state, random, walked);
      if (choice === null) break;
      const { replica, event } = choice;
      path.push(this.space.pathStep(replica, event, choice.state));
      if (choice.violation !== null) {
        this.finding = { walk: this.walks, violation: choice.violation, schedule: spellOut(this.options, path) };
        break;
      }
      state.set(choice.state);
    }
    this.hits |= this.space.transitions.hits;
    this.walks += 1;
    this.steps += path.length;
    this.deepest = Math.max(this.deepest, path.length);
  }

  /**
   * Picks by weight an event that leads to a state new to this walk, preferring any violation. Null if there is none.
   */
  private choose(state: Uint32Array, random: RandomState, walked: VisitedSet): Choice | null {
    const choices: Choice[] = [];
    let total = 0;
    walked.add(this.space.digest(state));
    this.space.successors(state, (next) => {
      if (this.visited.add(next.digest)) this.states += 1;
      if (walked.has(next.digest)) return;
      const weight = weightOf(this.space.events.at(next.event));
      total += weight;
      choices.push({ ...next, state: next.state.slice(), weight });
    });
    const broken = choices.find(({ violation }) => violation !== null);
    if (broken !== undefined || total === 0) return broken ?? null;
    let at = randomInt(random, 0, total - 1);
    for (const choice of choices) {
      at -= choice.weight;
      if (at < 0) return choice;
    }
    throw new Error('the weights do not add up');
  }
}
