import { createKernelStateMachine, type KernelStateMachine, noUsage, UsageMeter } from '@kimberlite/adapter';
import {
  type ClientId,
  type Hasher,
  type Op,
  protocolVersion,
  type SessionNumber,
  type Timestamp,
} from '@kimberlite/base';
import { encodeValue } from '@kimberlite/client/internal';
import type { Command, KernelState } from '@kimberlite/kernel';
import type { OpInFlight } from '@kimberlite/vsr';
import { encodeCommands, encodeQueryCall } from '@kimberlite/wire';
import { FunctionRunner, type FunctionRunnerOptions } from './runner/runner.ts';
import { sampleCalls, sampleFunctions, sampleQuery, sampleSetUp } from './warm-up-sample.ts';
import { withFunctions } from './with-functions.ts';

// A backup stores the rows that mutations have changed, but runs no mutation. After a failover, it would interpret and
// compile all the code between a handler and the pages under full load. A warm-up runs that code beforehand, with a
// sample application on a state of its own. It uses neither the node's module nor its data.

export interface WarmUpOptions extends Pick<FunctionRunnerOptions, 'hasher' | 'observe'> {
  readonly nowMs: () => number;
}

const tenantId = 1;
const client = '1'.repeat(32) as ClientId;
const session = 1 as SessionNumber;
const firstTimestampUs = 1.8e15;

/**
 * Creates the state machine for the warm-up. It gets a usage meter as on a real node, because V8 discards compiled code
 * on reaching a branch that has never run.
 */
function createMachine({ nowMs, hasher, observe = () => {} }: WarmUpOptions): KernelStateMachine {
  const usage = noUsage();
  const meter = new UsageMeter({
    nowMs,
    segments: () => ({ reads: 0, readUs: 0 }),
    isPrimary: () => true,
    callerOf: () => undefined,
    usageOf: () => usage,
    slow: () => {},
  });
  const run = (work: () => void): 'done' => {
    work();
    return 'done';
  };
  const runner = new FunctionRunner({ sandbox: { nowMs, run }, hasher, meter, observe, beforeRun: () => null });
  runner.load(sampleFunctions());
  return withFunctions(createKernelStateMachine({ meter }), runner);
}

/** Acts as the primary of the sample application. */
export class WarmUp {
  private readonly hasher: Hasher;
  private readonly machine: KernelStateMachine;
  private state: KernelState;
  private inFlight: readonly OpInFlight[] = [];
  private head = 0;

  constructor(options: WarmUpOptions) {
    this.hasher = options.hasher;
    this.machine = createMachine(options);
    this.state = this.machine.initial();
    this.commit(this.prepare(sampleSetUp(tenantId)));
  }

  /** Runs one op of a few mutations while the op before it is in flight, and one query. */
  step(): void {
    const calls = sampleCalls(this.head).map(([name, input]) => ({
      type: 'Invoke',
      tenantId,
      name,
      input: encodeValue(input),
    }));
    const prepared = this.prepare(calls);
    for (const op of this.inFlight) this.commit(op);
    this.inFlight = [prepared];
    const [name, input] = sampleQuery(this.head);
    this.machine.query(this.state, encodeQueryCall({ tenantId, name, input: encodeValue(input) }));
  }

  private prepare(commands: readonly object[]): OpInFlight {
    const { machine, state, inFlight } = this;
    const sent = new Uint8Array(encodeCommands(commands as readonly Command[]));
    const checksum = this.hasher(sent);
    const op = ++this.head;
    const [timestamp, version] = [firstTimestampUs + op, protocolVersion];
    const requests = [{ client, session, number: op, floor: op, checksum, body: sent }];
    machine.admit(sent, checksum);
    const needsExpansion = machine.weigh(state, { checksum, body: sent }).needsExpansion === true;
    const logged = needsExpansion
      ? machine.expand?.(state, { op, timestamp, version, requests, inFlight, isGrowthStopped: false, spent: () => {} })
      : undefined;
    return {
      op,
      timestamp,
      version,
      requests: [{ client, session, number: op, floor: op, checksum, body: logged?.[0] ?? sent }],
    };
  }

  private commit({ op, timestamp, version, requests }: OpInFlight): void {
    for (const { checksum, body } of requests) {
      const request = {
        op: op as Op,
        timestamp: timestamp as Timestamp,
        client,
        session,
        checksum,
        body,
        sender: undefined,
        version,
        rowsMax: undefined,
      };
      this.state = this.machine.apply(this.state, request).state;
    }
  }
}
