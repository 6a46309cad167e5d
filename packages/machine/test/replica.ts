import { type ClientId, op, type SessionNumber, sha256Hasher, type Timestamp } from '@kimberlite/base';
import { systemClient } from '@kimberlite/vsr';
import { decodeChanges, decodeOutcomes, decodeQueryAnswer, packStable } from '@kimberlite/wire';
import type { AnyMachine } from '../src/index.ts';
import {
  type CustomOptions,
  createCustomStateMachine,
  machineAlertIn,
  type MachineState,
} from '../src/runtime/index.ts';

export function unwrap<T>(result: { ok: true; value: T } | { ok: false; error: unknown }): T {
  if (!result.ok) throw new Error(JSON.stringify(result.error));
  return result.value;
}

export const callBody = (name: string, input: unknown, caller = 'ada'): object => ({
  type: 'Call',
  name,
  input: JSON.stringify(input),
  caller,
});

/** Drives a machine as a primary does, one request per op. */
export class TestReplica {
  readonly machine;
  readonly log: { client: ClientId; body: Uint8Array; timestamp: number }[] = [];
  readonly alerts: string[] = [];
  state: MachineState;
  nowUs = 1_000_000;

  constructor(machine: AnyMachine, options: CustomOptions = {}) {
    this.machine = createCustomStateMachine({ machine, guard: (run) => run() }, options);
    this.state = this.machine.initial();
  }

  get value(): unknown {
    return this.state.installed?.held.value;
  }

  get hash(): string {
    return this.machine.stateHash(this.state);
  }

  apply(client: ClientId, body: Uint8Array, timestamp = ++this.nowUs) {
    const applied = this.machine.apply(this.state, {
      op: op(this.log.push({ client, body, timestamp })),
      timestamp: timestamp as Timestamp,
      client,
      session: 1 as SessionNumber,
      checksum: sha256Hasher(body),
      body,
      version: 2,
    });
    this.state = applied.state;
    const alert = machineAlertIn(applied.effects);
    if (alert !== null) this.alerts.push(alert);
    return applied;
  }

  /** Applies what a primary would propose now. */
  propose(): this {
    const due = this.machine.due?.(this.state);
    const body =
      this.machine.firstCommand?.(this.state)?.(this.nowUs) ?? (due && due.atUs <= this.nowUs ? due.body : null);
    if (body !== null) this.apply(systemClient, body);
    return this;
  }

  replay(other: TestReplica): this {
    for (const { client, body, timestamp } of other.log) this.apply(client, body, timestamp);
    this.nowUs = other.nowUs;
    return this;
  }

  send(...commands: object[]) {
    return this.apply('1'.repeat(32) as ClientId, packStable(commands));
  }

  /** Returns the result, or the message of a rejection. */
  call(name: string, input: unknown = {}): unknown {
    const [outcome] = unwrap(decodeOutcomes(this.send(callBody(name, input)).reply));
    return outcome?.ok === true ? outcome.result : outcome?.error.message;
  }

  query(name: string): unknown {
    const answer = unwrap(
      decodeQueryAnswer(this.machine.query(this.state, packStable({ type: 'Ask', name, input: null }))),
    );
    return answer.ok ? answer.value.rows[0]?.['json'] : answer.error.message;
  }

  read(type: 'Topic' | 'Inbox', name: string, through: number) {
    const read = unwrap(this.machine.watch(packStable({ type, name }))).next(this.state, { through, taken: 0 });
    if (read.type !== 'changes') return read;
    const changes = unwrap(decodeChanges(read.body ?? new Uint8Array(0)));
    return {
      messages: changes.map(({ after }) => JSON.parse(String(after?.['json']))),
      through: read.next.through,
      more: read.more,
    };
  }

  checkpoint(): Uint8Array {
    return Buffer.concat([...this.machine.encode(this.state)]);
  }

  decode(bytes: Uint8Array, pieceBytes = 7) {
    const decoder = this.machine.decoder();
    for (let at = 0; at < bytes.length; at += pieceBytes) decoder.push(bytes.subarray(at, at + pieceBytes));
    return decoder.finish();
  }
}
