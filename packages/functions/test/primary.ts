import { createHash } from 'node:crypto';
import { createKernelStateMachine } from '@kimberlite/adapter';
import { protocolVersion } from '@kimberlite/base';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import { recomputeStateHash, stateHash } from '@kimberlite/kernel';
import { systemClient } from '@kimberlite/vsr';
import { decodeOutcomes, decodeQueryAnswer, encodeCommands, encodeQuery, encodeQueryCall } from '@kimberlite/wire';
import { expect } from 'vitest';
import { FunctionRunner, vmSandbox, withFunctions } from '../src/runtime/index.ts';

const hasher = (bytes) => createHash('sha256').update(bytes).digest('hex').slice(0, 32);
/** A clock that stands still, so that a slow machine leaves no call for a later op. */
const untimed = { nowMs: () => 0, run: (work) => (work(), 'done') };
export const timed = () => ({ ...vmSandbox(), nowMs: () => 0 });

export const call = (name, input?, more = {}) => ({
  type: 'Invoke',
  tenantId: 1,
  name,
  input: encodeValue(input),
  ...more,
});

/** A primary's state machine with functions, beside a backup's that has no module. */
export class Primary {
  readonly runs = [];
  readonly effects = [];
  readonly runner;
  readonly kernel = createKernelStateMachine();
  readonly machine;
  state;
  version = protocolVersion;
  timestamp = Date.UTC(2030, 0, 1) * 1000;
  private readonly backup = createKernelStateMachine();
  private backupState = this.backup.initial();
  private op = 0;

  constructor(functions, tables, sandbox = untimed) {
    this.runner = new FunctionRunner({ sandbox, hasher, observe: (run) => this.runs.push(run) });
    this.runner.load(functions);
    this.machine = withFunctions(this.kernel, this.runner);
    this.state = this.machine.initial();
    this.send([
      { type: 'CreateTenant', tenantId: 1, name: 'one' },
      ...tables.flatMap(({ name, columns, primaryKey, indexes }) => [
        { type: 'CreateTable', tenantId: 1, table: name, columns, primaryKey },
        ...Object.entries(indexes).map(([index, of]) => ({
          type: 'CreateIndex',
          tenantId: 1,
          table: name,
          index,
          ...of,
        })),
      ]),
    ]);
  }

  /**
   * Expands requests as one op, which must leave the state as it was. `inFlight` has the requests of each earlier op.
   */
  expand(requests, inFlight = []) {
    const opOf = (each, i) => ({
      op: this.op + 1 + i,
      timestamp: this.timestamp,
      version: this.version,
      requests: each,
    });
    const before = stateHash(this.state);
    const bodies = this.machine.expand(this.state, {
      ...opOf(requests, inFlight.length),
      inFlight: inFlight.map(opOf),
    });
    expect(recomputeStateHash(this.state)).toBe(before);
    return bodies.map((body, i) => ({ ...requests[i], body }));
  }

  request(commands, caller?) {
    const body = new Uint8Array(encodeCommands(commands));
    const checksum = hasher(body);
    // A backup admits requests too, before it refuses them.
    for (const machine of [this.machine, this.backup])
      expect(machine.admit(body, checksum)).toEqual({ ok: true, value: undefined });
    return { client: 'c', session: 1, body, checksum, caller };
  }

  /** Applies an op on both replicas, and returns each call's result or error. */
  commit(requests) {
    const when = { op: ++this.op, timestamp: this.timestamp, session: 1, version: this.version };
    const outcomes = requests.flatMap((request) => {
      const applied = this.machine.apply(this.state, { ...when, ...request });
      this.state = applied.state;
      this.effects.push(...applied.effects);
      this.backupState = this.backup.apply(this.backupState, { ...when, ...request }).state;
      return decodeOutcomes(applied.reply).value;
    });
    expect([recomputeStateHash(this.state), stateHash(this.backupState)]).toEqual([
      stateHash(this.state),
      stateHash(this.state),
    ]);
    return outcomes.map((outcome) => (outcome.ok ? decodeValue(outcome.result?.row?.json ?? '') : outcome.error));
  }

  send(commands, caller?) {
    return this.commit(this.expand([this.request(commands, caller)]));
  }

  /** Proposes what is due at a later time, as the replica would. */
  dueAfter(ms) {
    this.timestamp += ms * 1000;
    const { body, needsExpansion } = this.machine.due(this.state);
    const request = { client: systemClient, body, checksum: hasher(body) };
    return needsExpansion(this.timestamp) ? this.expand([request]) : [request];
  }

  rows(table) {
    return decodeQueryAnswer(this.machine.query(this.state, encodeQuery({ tenantId: 1, table }))).value.value.rows;
  }

  ask(name, input?, caller?, captured = this.state) {
    const body = encodeQueryCall({ tenantId: 1, name, input: encodeValue(input) });
    const answer = decodeQueryAnswer(
      this.machine.query(captured, body, { state: this.state, caller, examined: () => {} }),
    ).value;
    return answer.ok ? decodeValue(answer.value.rows[0].json) : answer.error;
  }
}
