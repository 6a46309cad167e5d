import { err, ok, type Result } from '@kimberlite/base';
import type { Applied, AppliedRequest } from '@kimberlite/vsr';
import { packStable } from '@kimberlite/wire';
import { versionsOf } from '../define-machine.ts';
import type { AnyMachine } from '../definition.ts';
import { movedTo, noReply } from './apply-commands.ts';
import { decodeHeld, encodeHeld, type HeldState, holdState } from './held-state.ts';
import { migrationRetryUs } from './limits.ts';
import {
  describeThrown,
  type Installed,
  machineAlert,
  type MachineEffect,
  type MachineState,
  type Program,
  requireSynchronous,
  requireVersion,
  WrongMachineError,
} from './machine-state.ts';
import type { SystemCommand } from './requests.ts';

// The version in force is replicated state. A SetMachine command installs the first version, and each later one.

type SetMachine = Extract<SystemCommand, { readonly type: 'SetMachine' }>;

/** What the primary knows about the modules of the cluster's members. */
export interface Rollout {
  /** The newest version of each other member's module, or null for a member that is not connected. */
  readonly peerVersions: () => readonly (number | null)[];
  /** Reports why an upgrade was not proposed. */
  readonly warn: (message: string) => void;
}

/** The first state of `next`. The migration gets a copy of the old state, which it may change. */
function firstState(
  { guard }: Program,
  next: AnyMachine,
  before: Installed | null,
  version?: number,
): Result<HeldState, string> {
  const make = (): unknown => (before === null ? next.initial() : next.upgrade?.migrate(copyOf(before)));
  try {
    return ok(
      guard(() => holdState(next, requireSynchronous(make(), before === null ? 'initial' : 'migrate')), version),
    );
  } catch (error) {
    return err(describeThrown(error, 'stack'));
  }
}

function copyOf({ machine, held }: Installed): unknown {
  return machine.codec === undefined
    ? JSON.parse(JSON.stringify(held.value))
    : decodeHeld(machine, encodeHeld(held)).value;
}

/** The version in force, or the module's first state for a query that precedes the cluster's first command. */
export function installedOrInitial(program: Program, { installed }: MachineState): Installed {
  if (installed !== null) return installed;
  const held = firstState(program, program.machine, null);
  if (!held.ok) throw new TypeError(held.error);
  return { machine: program.machine, held: held.value };
}

export function applySetMachine(
  program: Program,
  state: MachineState,
  { name, from, version }: SetMachine,
  request: AppliedRequest,
): Applied<MachineState, MachineEffect> {
  const { installed, kernel } = state;
  // Ignore an upgrade that has already been applied or has failed, because a new primary may propose it again.
  if (from !== (installed?.machine.version ?? 0) || version <= state.failedVersion) {
    return { state, reply: noReply, effects: [] };
  }
  const moved = { ...state, kernel: movedTo(kernel, kernel.position + 1, request) };
  const failed = { state: { ...moved, failedVersion: version }, reply: noReply };
  const isSkipped = versionsOf(program.machine).some(({ upgrade }) => upgrade?.skips?.includes(version));
  if (isSkipped && from > 0) return { effects: [], ...failed };
  const machine = requireVersion(program, name, version);
  if (from > 0 && machine.upgrade?.from.version !== from) {
    throw new WrongMachineError(
      `version ${version} of machine "${name}" followed version ${from}; correct upgrade.from`,
    );
  }
  const held = firstState(program, machine, installed, request.version);
  if (held.ok) {
    // A checkpoint here lets the log of the old version be trimmed sooner.
    const checkpoint = from > 0 && { checkpoint: true as const };
    return {
      state: { ...moved, installed: { machine, held: held.value } },
      reply: noReply,
      effects: [],
      ...checkpoint,
    };
  }
  if (installed === null) throw new WrongMachineError(`initial of machine "${name}" failed: ${held.error}`);
  const fix = `release the fix as a higher version with upgrade.skips: [${version}]`;
  const text = `the migration to version ${version} failed in the log, so version ${from} stays; ${fix}: ${held.error}`;
  return { effects: [machineAlert(text)], ...failed };
}

/** Returns a function that gives the SetMachine command to propose for a state, or null. */
export function createUpgrader(program: Program, rollout: Rollout): (state: MachineState) => Uint8Array | null {
  const versions = versionsOf(program.machine);
  const { name } = program.machine;
  const body = (from: number, { version }: AnyMachine): Uint8Array =>
    packStable([{ type: 'SetMachine', name, from, version }]);
  let retryAtUs = 0;
  return ({ installed, failedVersion, kernel }) => {
    if (installed === null) {
      // Install the newest version that all connected members have. A new cluster cannot wait for absent members,
      // because client commands would come first.
      const peers = rollout.peerVersions();
      const shared = versions.findLast(({ version }) => peers.every((peer) => peer === null || peer >= version));
      return body(0, shared ?? program.machine);
    }
    const from = installed.machine.version;
    const next = versions.find(({ version }) => version > from);
    if (next === undefined || next.version <= failedVersion || kernel.timestamp < retryAtUs) return null;
    // Upgrade only once every member has exactly this module's version. A newer module may skip the version that would
    // be installed.
    if (!rollout.peerVersions().every((peer) => peer === program.machine.version)) return null;
    // Try the migration locally before proposing it, so that a broken one stays out of the log.
    const trial = firstState(program, next, installed);
    if (trial.ok) return body(from, next);
    retryAtUs = kernel.timestamp + migrationRetryUs;
    rollout.warn(
      `the migration to version ${next.version} fails, so version ${from} stays; release the fix as a higher version with upgrade.skips: [${next.version}]: ${trial.error}`,
    );
    return null;
  };
}
