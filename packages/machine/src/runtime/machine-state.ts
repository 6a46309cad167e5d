import type { Effect, KernelState } from '@kimberlite/kernel';
import { versionsOf } from '../define-machine.ts';
import type { AnyMachine } from '../definition.ts';
import type { Entries } from './entries.ts';
import type { HeldState } from './held-state.ts';
import type { History } from './history.ts';

/** An application's machine, ready to run. */
export interface Program {
  /** The newest version. */
  readonly machine: AnyMachine;
  /**
   * Runs the application's code, and makes it throw if it reads a clock or uses randomness. The protocol `version`
   * decides what is refused, and is the newest by default.
   */
  readonly guard: <T>(run: () => T, version?: number) => T;
  /** Runs a query, or throws to refuse it. Queries run on one replica, so they need not be deterministic. */
  readonly guardQuery?: <T>(name: string, run: () => T) => T;
  /** Whether a query must wait for now. */
  readonly holdsQuery?: (name: string) => boolean;
}

/** The version in force and its state. */
export interface Installed {
  readonly machine: AnyMachine;
  readonly held: HeldState;
}

/** The replicated state of a cluster that runs an application's machine. */
export interface MachineState {
  /** A table kernel without tenants. It keeps the position, the revoked tokens and the progress of a restore. */
  readonly kernel: KernelState;
  /** Null until the cluster's first command. */
  readonly installed: Installed | null;
  /** The highest version whose migration failed in the log, or 0. */
  readonly failedVersion: number;
  readonly timers: Entries;
  readonly history: History;
}

export const sizeOfState = ({ installed, timers, history }: MachineState): number =>
  (installed?.held.size ?? 0) + timers.size + history.entries.size;

/**
 * Reports a mistake in the application's code, or the error of a timer, which has no caller. The primary logs it like
 * an alert of the table kernel.
 */
export interface MachineAlert {
  readonly type: 'TriggerAlert';
  readonly alert: 'MachineFailed' | 'TimerDeclined';
  readonly message: string;
}

export const machineAlert = (message: string): MachineAlert => ({
  type: 'TriggerAlert',
  alert: 'MachineFailed',
  message,
});

/** Notifies the host that a channel has new messages. */
export interface ChannelNews {
  readonly type: 'BroadcastMessage';
  readonly topic: string;
}

/** What a machine's requests pass to the host. An operator's command has the effects of the table kernel. */
export type MachineEffect = ChannelNews | MachineAlert | Effect;

/** The message of the first mistake among a request's effects, or null. */
export function machineAlertIn(effects: readonly MachineEffect[]): string | null {
  for (const effect of effects)
    if (effect.type === 'TriggerAlert' && effect.alert === 'MachineFailed') return effect.message;
  return null;
}

/**
 * The data needs code that this process lacks. The replica must stop, because any outcome would differ from its peers'.
 */
export class WrongMachineError extends Error {
  override readonly name = 'WrongMachineError';
}

/** The definition of a version that the data names. Throws if the module lacks it. */
export function requireVersion({ machine }: Program, name: string, version: number): AnyMachine {
  if (name !== machine.name) {
    throw new WrongMachineError(`the data belongs to machine "${name}", not "${machine.name}"; correct --machine`);
  }
  const known = versionsOf(machine);
  const found = known.find((each) => each.version === version);
  if (found !== undefined) return found;
  const fix = version > machine.version ? 'install the newer module' : 'keep that version in upgrade.from';
  const has = known.map((each) => each.version).join(', ');
  throw new WrongMachineError(
    `the data needs version ${version} of machine "${name}", but the module has ${has}; ${fix}`,
  );
}

/** Describes a thrown value, even one whose conversion to text throws. */
export function describeThrown(thrown: unknown, detail: 'message' | 'stack'): string {
  try {
    return String((thrown instanceof Error && thrown[detail]) || thrown);
  } catch {
    return 'a value that cannot be shown';
  }
}

/** Throws if the application returned a promise. Its rejection is handled first, because it would end the process. */
export function requireSynchronous<T>(value: T, what: string): T {
  const then: unknown = typeof value === 'object' && value !== null ? Reflect.get(value, 'then') : undefined;
  if (typeof then !== 'function') return value;
  then.call(value, undefined, () => {});
  throw new TypeError(`${what} returned a promise; it must be synchronous`);
}
