import {
  type AccessPolicy,
  createKernelStateMachine,
  type HeapModel,
  type KernelStateMachine,
} from '@kimberlite/adapter';
import { type Checksum, err, ok, type Result } from '@kimberlite/base';
import { type CommandType, isRecord, type KernelState } from '@kimberlite/kernel';
import { type Applied, type AppliedRequest, type StateMachine, systemClient } from '@kimberlite/vsr';
import { type ChangeFeed, decodeCommands, packStable } from '@kimberlite/wire';
import { machineAccessPolicy } from './access.ts';
import { answerAsk, startAsk } from './answer-ask.ts';
import { applyCalls, fireTimers } from './apply-commands.ts';
import { readCalls } from './calls.ts';
import { Entries } from './entries.ts';
import { machineHeapModel } from './heap-model.ts';
import { emptyHistory } from './history.ts';
import { messageFeed } from './message-feed.ts';
import {
  type MachineEffect,
  type MachineState,
  type Program,
  sizeOfState,
  WrongMachineError,
} from './machine-state.ts';
import { readAsk, readSystemCommand } from './requests.ts';
import { encodeState, hashState, MachineDecoder } from './state-codec.ts';
import { nextTimer } from './timers.ts';
import { applySetMachine, createUpgrader, type Rollout } from './upgrades.ts';

/** An application's machine behind the interfaces through which the host runs the table kernel. */
export interface CustomStateMachine
  extends StateMachine<MachineState, MachineEffect>,
    ChangeFeed<MachineState, MachineEffect> {
  readonly admit: (body: Uint8Array, checksum: Checksum) => Result<void, { readonly message: string }>;
  readonly needsUpgrade: (body: Uint8Array, versionInForce: number) => boolean;
  readonly access: AccessPolicy<MachineState>;
  readonly heapModel: HeapModel<MachineState>;
}

/**
 * How the primary learns its peers' machine versions and reports a failed upgrade. The defaults assume that there are
 * no peers.
 */
export type CustomOptions = Partial<Rollout>;

/** The table kernel's commands that do not involve tables. */
const operatorCommands: readonly unknown[] = ['RevokeTokens', 'Checkpoint', 'Compact'] satisfies CommandType[];

const fireTimersBody = packStable([{ type: 'FireTimers' }]);

function isForOperators(body: Uint8Array): boolean {
  const commands = decodeCommands(body);
  return (
    commands.ok && commands.value.every((command) => isRecord(command) && operatorCommands.includes(command['type']))
  );
}

function applyToKernel(
  tables: KernelStateMachine,
  state: MachineState,
  request: AppliedRequest,
): Applied<MachineState, MachineEffect> {
  const applied = tables.apply(state.kernel, request);
  const kernel = applied.state;
  // Drop the retained messages at the first command after a restore. A restored cluster issues new positions, so a
  // subscriber of the old cluster must not resume here.
  const history = state.kernel.restored?.isPending === true ? emptyHistory(kernel.position) : state.history;
  return { ...applied, state: { ...state, kernel, history } };
}

function apply(
  program: Program,
  tables: KernelStateMachine,
  state: MachineState,
  request: AppliedRequest,
): Applied<MachineState, MachineEffect> {
  const system = request.client === systemClient ? readSystemCommand(request.body) : null;
  if (system?.type === 'SetMachine') return applySetMachine(program, state, system, request);
  const { installed } = state;
  if (installed === null) {
    throw new WrongMachineError(`the data holds tables, not machine "${program.machine.name}"; remove --machine`);
  }
  if (system !== null) return fireTimers(program, state, installed, request);
  const calls = readCalls(request.body);
  return calls === null ? applyToKernel(tables, state, request) : applyCalls(program, state, installed, calls, request);
}

/** `apply` and the decoder throw a `WrongMachineError` for data that needs another module, and never otherwise. */
export function createCustomStateMachine(program: Program, options: CustomOptions = {}): CustomStateMachine {
  const tables = createKernelStateMachine();
  const upgradeOf = createUpgrader(program, { peerVersions: () => [], warn: () => {}, ...options });
  const advice = `this cluster runs machine "${program.machine.name}" and has no tables; use connectMachine`;
  const withKernel = (state: MachineState, kernel: KernelState = state.kernel): MachineState => ({ ...state, kernel });
  const initial = (): MachineState => ({
    kernel: tables.initial(),
    installed: null,
    failedVersion: 0,
    timers: Entries.empty(),
    history: emptyHistory(0),
  });
  const queryTables: CustomStateMachine['query'] = ({ kernel }, body, present) =>
    tables.query(kernel, body, present && { ...present, state: present.state.kernel, waiting: () => [] });
  return {
    initial,
    access: machineAccessPolicy(program.machine, tables.access),
    heapModel: machineHeapModel(program),
    admit: (body, checksum) => {
      if (readCalls(body) !== null) return ok(undefined);
      return isForOperators(body) ? tables.admit(body, checksum) : err({ message: advice });
    },
    needsUpgrade: (body, version) => isForOperators(body) && tables.needsUpgrade?.(body, version) === true,
    apply: (state, request) => apply(program, tables, state, request),
    restoreReply: (stored) => tables.restoreReply(stored),
    query: (state, body, present) => {
      const ask = readAsk(body);
      return ask === null ? queryTables(state, body, present) : answerAsk(program, state, ask, present?.caller);
    },
    startQuery: (state, body, present) => {
      const ask = readAsk(body);
      return ask === null ? queryTables(state, body, present) : startAsk(program, state, ask, present);
    },
    position: ({ kernel }) => kernel.position,
    stateHash: (state) => hashState(state, tables.stateHash(state.kernel)),
    sizeBytes: sizeOfState,
    encode: (state) => encodeState(state, tables.encode(state.kernel)),
    decoder: () => new MachineDecoder(program, initial(), tables.decoder()),
    due: ({ timers }) => {
      const timer = nextTimer(timers);
      return timer && { atUs: timer.atUs, body: fireTimersBody };
    },
    firstCommand: (state) => {
      const finishRestore = tables.firstCommand(state.kernel);
      const upgrade = finishRestore === null ? upgradeOf(state) : null;
      return upgrade === null ? finishRestore : () => upgrade;
    },
    refounded: (state, cluster) => withKernel(state, tables.refounded(state.kernel, cluster)),
    branch: (state) => withKernel(state, tables.branch(state.kernel)),
    ...messageFeed(advice),
  };
}
