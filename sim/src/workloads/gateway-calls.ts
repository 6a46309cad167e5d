import {
  type Caller,
  type RandomState,
  randomChance,
  randomInt,
  randomPick,
  visitorAt,
  withoutToken,
} from '@kimberlite/base';
import { defaultTiming } from '@kimberlite/client';
import type { Call } from '@kimberlite/client/embedded';
import { type CallResult, encodeValue } from '@kimberlite/client/internal';
import type { FunctionCaller } from '@kimberlite/functions';
import { CallKeys, runCaller } from '@kimberlite/functions/runtime';
import type { ActionAttempt } from '@kimberlite/host';
import type { ReadLevel } from '@kimberlite/vsr';
import { encodeCommand, encodeQueryCall } from '@kimberlite/wire';
import type { Cluster } from '../environment/cluster.ts';
import type { Machine } from '../environment/machine.ts';
import { actionTenants, drawStarts } from './actions.ts';
import { describeCaller, type Note } from './gateway-functions.ts';
import type { Workload } from './workload.ts';

/**
 * A finished call through a gateway, to the mutation `count`, the query `peek`, or the non-public variant of either.
 */
export interface GatewayCall {
  readonly tenantId: number;
  readonly note: Note;
  /**
   * How many identical calls the same attempt of an action made before this one. Null unless the call has an
   * idempotency key.
   */
  readonly repeats: number | null;
  /**
   * A mutation must commit after this position, and a query must include it. It is the highest position acknowledged
   * when the call began, or 0 for a local read or a started action's mutation.
   */
  readonly floor: number;
  readonly result: CallResult;
}

interface Origin {
  readonly machine: Machine;
  readonly tenantId: number;
  readonly caller: Caller;
  readonly timeoutMs: number;
}

/**
 * The timeouts from which calls draw. The short ones end many calls in flight. The default outlasts a run, so such a
 * call must get its answer.
 */
const timeoutsMs = [5, 50, 500, defaultTiming.callTimeoutMs, defaultTiming.callTimeoutMs];
const people = ['ann', 'bob', 'visitor at a', 'visitor at b'];

/** Calls functions through the nodes' gateways, as HTTP requests and the attempts of started actions do. */
export class GatewayCalls {
  private readonly cluster: Cluster;
  private readonly random: RandomState;
  private readonly isPending = new Map<Call, () => boolean>();
  /** The highest position that a caller has learnt. */
  private acknowledged = 0;
  private serial = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.random = cluster.scheduler.random('gateway calls');
  }

  /** The calls that have not ended, on nodes that still run. */
  get open(): number {
    return [...this.isPending.values()].filter((isPending) => isPending()).length;
  }

  /** Sends requests to random nodes while the workload runs, once that has created the tenants. */
  start(perSecond: number, workload: Pick<Workload, 'actions' | 'running'>): void {
    this.cluster.scheduler.after(randomInt(this.random, 0, Math.floor(2_000_000 / perSecond)), () => {
      const machine = randomPick(this.random, this.cluster.machines);
      if (workload.actions.setup.isDone) machine.input(() => workload.running && this.request(machine));
      if (workload.running) this.start(perSecond, workload);
    });
  }

  private request(machine: Machine): void {
    const { random } = this;
    const [tenantId, person] = [randomPick(random, actionTenants), randomPick(random, people)];
    const isVisitor = person.startsWith('visitor');
    const caller: Caller = isVisitor
      ? visitorAt(person)
      : { role: 'call', tenantId, tables: null, issuer: null, subject: person, ...withoutToken };
    const origin = { machine, tenantId, caller, timeoutMs: randomPick(random, timeoutsMs) };
    const by = isVisitor ? 'visitor anonymous' : `call ${person}`;
    const draw = (): Note => ({ id: `n${++this.serial}`, by, isPrivate: randomChance(random, 0.25), isOfRun: false });
    if (randomChance(random, 0.3)) {
      const position = this.acknowledged;
      const levels: ReadLevel[] = [{ type: 'linearizable' }, { type: 'at-least', position }, { type: 'local' }];
      return this.peek(origin, draw(), randomPick(random, levels), () => {});
    }
    if (randomChance(random, 0.2)) {
      const input = encodeValue({ ...drawStarts(random, () => -++this.serial), by });
      return this.send(origin, encodeCommand({ type: 'Invoke', tenantId, name: 'begin', input }), null, () => {});
    }
    for (let left = randomPick(random, [1, 1, 3]); left > 0; left--) this.count(origin, draw(), null, () => {});
  }

  /** The handler of a started action: one mutation twice, and then a query. It stops at the first failure. */
  attempt(machine: Machine, attempt: ActionAttempt, isRunning: () => boolean, done: (isOk: boolean) => void): void {
    const { tenantId, runId, caller } = attempt;
    const job = { tenantId, runId, caller: caller as FunctionCaller, mayRepeat: true };
    const origin = { machine, tenantId, caller: runCaller({ job }), timeoutMs: randomPick(this.random, timeoutsMs) };
    const note = { id: runId, by: describeCaller(caller), isPrivate: true, isOfRun: true };
    const keys = new CallKeys(job);
    const step = (repeats: number): void => {
      const next = ({ type }: CallResult): void => {
        if (type !== 'outcome') done(type === 'answer');
        else this.cluster.scheduler.after(0, () => machine.input(() => isRunning() && step(repeats + 1)));
      };
      if (this.cluster.gateways.flightsOf(machine) === undefined) done(true);
      else if (repeats === 2) this.peek(origin, note, { type: 'linearizable' }, next);
      else this.count(origin, note, { keys, repeats }, next);
    };
    step(0);
  }

  private count(
    origin: Origin,
    note: Note,
    run: { readonly keys: CallKeys; readonly repeats: number } | null,
    done: (result: CallResult) => void,
  ): void {
    const { tenantId } = origin;
    const [name, input] = [note.isPrivate ? 'countPrivately' : 'count', encodeValue(note)];
    const idempotencyId = run?.keys.take(name, input, undefined);
    const packed = encodeCommand({ type: 'Invoke', tenantId, name, input, ...(idempotencyId && { idempotencyId }) });
    const floor = run === null ? this.acknowledged : 0;
    this.send(origin, packed, null, (result) => {
      this.cluster.notifyGatewayCallEnded({ tenantId, note, repeats: run?.repeats ?? null, floor, result });
      done(result);
    });
  }

  private peek(origin: Origin, note: Note, level: ReadLevel, done: (result: CallResult) => void): void {
    const { tenantId } = origin;
    const name = note.isPrivate ? 'peekPrivately' : 'peek';
    const floor = level.type === 'local' ? 0 : this.acknowledged;
    this.send(origin, encodeQueryCall({ tenantId, name, input: encodeValue(note) }), level, (result) => {
      if (result.type === 'answer')
        this.cluster.notifyGatewayCallEnded({ tenantId, note, repeats: null, floor, result });
      done(result);
    });
  }

  /** Sends an encoded call through the machine's gateway. `level` is a query's read level, or null for a mutation. */
  private send(origin: Origin, packed: Uint8Array, level: ReadLevel | null, done: (result: CallResult) => void): void {
    const { machine, tenantId, caller, timeoutMs } = origin;
    const { host } = machine;
    const flights = this.cluster.gateways.flightsOf(machine);
    if (flights === undefined) return;
    const settle = (result: CallResult): void => {
      this.isPending.delete(call);
      // Ignore the result if the machine has crashed. The simulator still runs the rest of the interrupted input, but a
      // real caller would get nothing.
      if (machine.host !== host) return;
      const { position = 0 } =
        result.type === 'outcome' ? result.outcome : result.type === 'answer' ? result.answer : {};
      this.acknowledged = Math.max(this.acknowledged, position);
      const end = result.type === 'failure' ? `${result.failure.code} ${result.failure.outcome}` : `at ${position}`;
      this.cluster.note('gateway', `replica ${machine.replica}: a call of ${caller.subject} ends ${end}`);
      done(result);
    };
    const deadlineMs = machine.clock.read().monotonicUs / 1000 + timeoutMs;
    const call: Call = { packed, isMutation: level === null, deadlineMs, settle };
    const sender = { caller, address: 'simulated', isEncrypted: false };
    this.isPending.set(call, () => machine.host === host);
    if (level === null) flights.command(sender, JSON.stringify([tenantId, sender]), call);
    else flights.query(sender, level, call);
  }
}
