import type { Codec } from '@kimberlite/wire';
import type { Effect, KernelState } from '@kimberlite/kernel';
import type { Replica, StateMachine, Timing } from '@kimberlite/vsr';
import type { CrashableDisk } from './environment/machine.ts';
import type { FaultAction } from './nemesis/action.ts';
import type { FaultKind } from './nemesis/kinds.ts';
import type { RunPlan } from './plan.ts';
import type { Scenario } from './nemesis/scenario.ts';
import type { RunObserver } from './report/observer.ts';

export { type FaultKind, faultKinds } from './nemesis/kinds.ts';

/**
 * Components that a test can replace with broken ones, to verify that a checker notices. They are ordinary ports and
 * arguments, so the production code needs no test hooks.
 */
export interface Plants {
  readonly disk?: (disk: CrashableDisk, replica: number) => CrashableDisk;
  readonly stateMachine?: (
    machine: StateMachine<KernelState, Effect>,
    replica: number,
  ) => StateMachine<KernelState, Effect>;
  readonly codec?: (codec: Codec, replica: number) => Codec;
  /** Called after every input. It may change the replica's state. */
  readonly turned?: (state: Replica<KernelState>, replica: number) => void;
}

export interface RunOptions {
  /**
   * The number of replicas.
   * @default chosen by the seed: usually 3, sometimes 5 or 1
   */
  readonly nodes?: number;
  /**
   * The kinds of fault to inject.
   * @default chosen by the seed
   */
  readonly faults?: readonly FaultKind[];
  /**
   * The duration of faults and load, in virtual seconds.
   * @default chosen by the seed
   */
  readonly seconds?: number;
  /**
   * The number of additional clients that watch all changes.
   * @default chosen by the seed
   */
  readonly watchers?: number;
  /**
   * The newest protocol version that a machine supports until it is upgraded.
   * @default as the faults require
   */
  readonly startVersion?: number;
  /**
   * With `startVersion`, the intermediate releases that a machine installs before the current one, one per upgrade.
   * Each is given by its newest protocol version.
   * @default []
   */
  readonly upgradesVia?: readonly number[];
  /**
   * Whether the seed may add the workloads of started actions and tickets. Turn it off to reproduce a seed that was
   * recorded without these workloads.
   * @default true
   */
  readonly actions?: boolean;
  /**
   * Adds a second cluster, and moves tenants there and back.
   * @default false
   */
  readonly moves?: boolean;
  /** Overrides choices that the seed would make. The plan of an earlier run fixes all of them. */
  readonly plan?: Partial<RunPlan>;
  /** Faults to inject instead of random ones. */
  readonly script?: readonly FaultAction[];
  /**
   * A scripted scenario that runs alongside the faults. If it does not finish, the run fails as `hollow`, meaning that
   * it tested too little.
   */
  readonly ploy?: Scenario;
  /** Stops the run as `undecided` after this many events, for searches that only need short runs. */
  readonly eventsMax?: number;
  /**
   * Checks the client history as soon as the faults end, and skips the later phases. Final replica states are not
   * checked, because they have had no time to converge.
   */
  readonly endsWhenCalm?: boolean;
  /** Records one trace line per event. */
  readonly recordTrace?: boolean;
  readonly plants?: Plants;
  /** Observes the run without affecting its trace hash. */
  readonly observer?: RunObserver;
  readonly timing?: Partial<Timing>;
}
