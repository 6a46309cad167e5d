import { bytesEqual } from '@kimberlite/base';
import {
  type CustomStateMachine,
  describeThrown,
  type MachineEffect,
  type MachineState,
  machineAlertIn,
} from '@kimberlite/machine/runtime';
import { type Applied, type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { decodeCommands } from '@kimberlite/wire';

/** Named conditions on the application's state. One is broken if it returns false or throws. */
export type Invariants = Readonly<Record<string, (state: unknown) => unknown>>;

export type MachineFailureKind = 'invariant' | 'machine-failed' | 'nondeterminism';

/** Commands before a failure that its report shows. */
const recentMax = 10;

function describeRequest({ client, body }: AppliedRequest): string {
  const commands = decodeCommands(body);
  if (!commands.ok) return commands.error.message;
  const calls = commands.value as readonly Readonly<Record<string, unknown>>[];
  if (client === systemClient) return String(calls[0]?.['type']);
  return calls.map(({ name, input, caller }) => `${name} ${input} by ${caller}`).join('; ');
}

/** Checks every request that any replica applies, including replays after a restart. */
export class MachineChecks {
  /** The latest requests, in log order. */
  readonly recent: string[] = [];
  private readonly invariants: Invariants;
  private readonly fail: (kind: MachineFailureKind, message: string) => void;
  private readonly firsts = new Map<string, { readonly hash: string; readonly reply: Uint8Array }>();

  constructor(invariants: Invariants, fail: (kind: MachineFailureKind, message: string) => void) {
    this.invariants = invariants;
    this.fail = fail;
  }

  watch(machine: CustomStateMachine): CustomStateMachine {
    const apply: CustomStateMachine['apply'] = (state, request) => {
      const applied = machine.apply(state, request);
      this.check(request, applied, machine.stateHash(applied.state));
      return applied;
    };
    return { ...machine, apply };
  }

  private check(request: AppliedRequest, applied: Applied<MachineState, MachineEffect>, hash: string): void {
    const { position } = applied.state.kernel;
    const key = `${request.op}/${position}`;
    const reply = applied.storedReply ?? applied.reply;
    const first = this.firsts.get(key);
    if (first !== undefined) {
      if (first.hash === hash && bytesEqual(first.reply, reply)) return;
      const advice = 'look for variables outside the state, or a codec that loses data';
      return this.fail(
        'nondeterminism',
        `applying ${describeRequest(request)} again at position ${position} gave another outcome; ${advice}`,
      );
    }
    this.firsts.set(key, { hash, reply });
    this.recent.push(`position ${position}: ${describeRequest(request)}`);
    if (this.recent.length > recentMax) this.recent.shift();
    const alert = machineAlertIn(applied.effects);
    if (alert !== null) return this.fail('machine-failed', alert);
    const { installed } = applied.state;
    if (installed !== null) this.checkInvariants(installed.held.value, position);
  }

  private checkInvariants(state: unknown, position: number): void {
    for (const [name, holds] of Object.entries(this.invariants)) {
      const broken = `"${name}" does not hold at position ${position}`;
      try {
        if (holds(state) === false) this.fail('invariant', broken);
      } catch (error) {
        this.fail('invariant', `${broken}: ${describeThrown(error, 'message')}`);
      }
    }
  }
}
