import { assert, crc32, type RandomState, randomInt } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import { fileName, inspectOp, type OpInspection } from '@kimberlite/log';
import { type Membership, type Message, primaryIn, type Replica } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import { noFaults } from '../environment/disk.ts';
import { formatJoining } from '../environment/format-machines.ts';
import { destroyRecord } from './apply-disk.ts';
import { DamageBudget, headerRecordBytes } from './damage-budget.ts';
import { peekDisk } from './peek-disk.ts';
import type { Workload } from '../workloads/workload.ts';

/** Whether a message between replicas is delivered, dropped, or held until `release`. */
export type MessageVerdict = 'pass' | 'lose' | 'hold';

export type Judge = (from: number, to: number, message: Message, frame: Uint8Array) => MessageVerdict;

/**
 * A scripted fault scenario: a generator that yields conditions, and resumes after the first event at which the
 * condition holds. Use it for bugs that need an order of events that random faults would rarely produce.
 */
export type Scenario = (stage: Stage) => Generator<() => boolean, void, void>;

/** @deprecated Use `Scenario`. */
export type Ploy = Scenario;

/** A scenario's access to the running cluster. */
export class Stage {
  readonly cluster: Cluster;
  readonly workload: Workload;
  private readonly random: RandomState;
  private verdict: Judge | null = null;
  private readonly excused = new Set<number>();
  private watchers: (() => boolean)[] = [];
  /** For each replica, the latency factor of each file name prefix. */
  private readonly slow = new Map<number, Map<string, number>>();
  private readonly held: { readonly from: number; readonly to: number; readonly frame: Uint8Array }[] = [];

  constructor(cluster: Cluster, workload: Workload) {
    this.cluster = cluster;
    this.workload = workload;
    // Do not rename 'ploy', here or in `note`. It seeds the random stream and appears in the trace, so trace hashes
    // depend on it.
    this.random = cluster.scheduler.random('ploy');
    cluster.network.intercept = (from, to, frame) => this.takes(from, to, frame);
    this.excuse();
  }

  /**
   * Keeps the process exits that this scenario causes from failing the run. Call it again after other code has replaced
   * `cluster.excuse`.
   */
  excuse(): void {
    const { excuse } = this.cluster;
    this.cluster.excuse = (replica, error) => this.excused.has(replica) || excuse?.(replica, error) === true;
  }

  private takes(from: number, to: number, frame: Uint8Array): boolean {
    if (this.verdict === null) return true;
    const message = this.cluster.codec.decodePeerMessage(frame);
    if (!message.ok) return true;
    const verdict = this.verdict(from, to, message.value, frame);
    if (verdict === 'hold') this.held.push({ from, to, frame });
    return verdict === 'pass';
  }

  /**
   * Sets the function that decides whether each message between replicas is delivered, dropped or held. Null delivers
   * all of them.
   */
  judge(verdict: Judge | null): void {
    this.verdict = verdict;
  }

  get heldCount(): number {
    return this.held.length;
  }

  /** Sends every held message. */
  release(): void {
    for (const { from, to, frame } of this.held.splice(0)) this.send(from, to, frame);
  }

  /** Sends a frame, such as a recorded one, and bypasses the filter that `judge` has set. */
  send(from: number, to: number, frame: Uint8Array): void {
    const { verdict } = this;
    this.verdict = null;
    this.cluster.network.send(from, to, frame);
    this.verdict = verdict;
  }

  /** Returns a condition that holds once `us` of virtual time have passed. */
  after(us: number): () => boolean {
    const { scheduler } = this.cluster;
    const at = scheduler.nowUs + us;
    // Conditions are checked only after events, so schedule one.
    scheduler.after(us, () => {});
    return () => scheduler.nowUs >= at;
  }

  /** Draws a number of microseconds from 0 to `us`. */
  chance(us: number): number {
    return randomInt(this.random, 0, us);
  }

  /** Returns `reached` with a deadline in virtual seconds. Missing the deadline fails the run as `liveness`. */
  within(seconds: number, what: string, reached: () => boolean): () => boolean {
    const late = this.after(seconds * 1_000_000);
    return () => {
      if (reached()) return true;
      if (late()) this.cluster.fail('liveness', `timed out after ${seconds} seconds: ${what}`);
      return false;
    };
  }

  state(replica: number): Replica<KernelState> | undefined {
    return this.cluster.state(replica);
  }

  /** The replica that is the normal primary of the highest view, or undefined. */
  primary(): number | undefined {
    return this.cluster.primary?.self;
  }

  /** Whether the replica is the primary of its own view, in normal status. */
  isPrimary(replica: number): boolean {
    const state = this.state(replica);
    return state?.status === 'normal' && primaryIn(state.group, state.view) === replica;
  }

  /** All other voters, in the order in which they become primary after it. */
  othersBehind(replica: number): readonly number[] {
    const { voters } = this.cluster.group;
    const at = voters.indexOf(replica);
    return [...voters.slice(at + 1), ...voters.slice(0, Math.max(0, at))];
  }

  crash(...replicas: readonly number[]): void {
    for (const replica of replicas) {
      this.note(`crash ${replica}`);
      this.cluster.crash(replica);
    }
  }

  /** Like `crash`, but no unsynced data survives. */
  powerCut(...replicas: readonly number[]): void {
    for (const replica of replicas) this.keep(replica, 'nothing');
    this.crash(...replicas);
  }

  /** Ends only the process, so every completed write survives, synced or not. */
  kill(...replicas: readonly number[]): void {
    for (const replica of replicas) this.keep(replica, 'everything');
    this.crash(...replicas);
  }

  private keep(replica: number, keeps: 'nothing' | 'everything'): void {
    const storage = this.cluster.machines[replica]?.storage;
    if (storage !== undefined) storage.nextCrashKeeps = keeps;
  }

  boot(...replicas: readonly number[]): void {
    for (const replica of replicas) this.cluster.boot(replica);
  }

  /** Partitions these replicas from the rest, in both directions. */
  part(...replicas: readonly number[]): void {
    this.note(`part ${replicas.join(' ')}`);
    this.cluster.network.partition((node) => (replicas.includes(node) ? 1 : 0));
  }

  heal(): void {
    this.note('heal');
    this.cluster.network.heal();
  }

  /** Reads an op from the replica's disk with the log's own code. */
  private inspect(replica: number, op: number): OpInspection | null {
    const { machines, hasher } = this.cluster;
    const storage = machines[replica]?.storage;
    if (storage === undefined) return null;
    let found: OpInspection | null = null;
    inspectOp({ disk: peekDisk(storage), hasher, crc32 }, op, (result) => {
      if (result.ok) found = result.value;
    });
    return found;
  }

  /** Flips a bit in the body of a stored prepare. Returns false if the replica does not have the op. */
  rot(replica: number, op: number): boolean {
    const found = this.inspect(replica, op);
    if (found === null || found.header.state !== 'header') return false;
    const { segment, offset } = found.header.place;
    // This offset is after the frame and the header, and within the body of even the shortest prepare.
    this.cluster.machines[replica]?.storage.flipBit(fileName('segment', segment), offset + 200, 0);
    this.note(`rot of op ${op} at ${replica}`);
    return true;
  }

  /** Overwrites the prepare and the header record of an op. Both must be durable on that disk. */
  destroy(replica: number, op: number): void {
    const record = new DamageBudget(this.cluster, []).recordOf(replica, op);
    assert(record !== null, () => `replica ${replica} has no durable op ${op} to destroy`);
    destroyRecord(this.cluster.machineFor(replica).storage, record);
    this.note(`op ${op} destroyed at ${replica}`);
  }

  /** Copies the intact header record of `op` into the slot of `into`, like a misdirected write. */
  misplaceHeader(replica: number, op: number, into: number): boolean {
    const from = this.inspect(replica, op);
    const to = this.inspect(replica, into);
    const storage = this.cluster.machines[replica]?.storage;
    if (from === null || to === null || storage === undefined) return false;
    const record = storage.bytesAt(from.file, from.offset, headerRecordBytes);
    if (record === undefined) return false;
    storage.replaceBytes(to.file, to.offset, record);
    this.note(`header record of op ${op} in the slot of op ${into} at ${replica}`);
    return true;
  }

  /** Fails the next sync of the replica's disk. The process then exits, which does not fail the run. */
  failNextSync(replica: number): void {
    const { cluster } = this;
    const storage = cluster.machines[replica]?.storage;
    if (storage === undefined) return;
    const before = storage.completed['sync'] ?? 0;
    storage.faults.syncErrorChance = 1;
    this.excused.add(replica);
    this.note(`the next sync at ${replica} fails`);
    this.watchers.push(() => {
      if ((storage.completed['sync'] ?? 0) === before) return false;
      storage.faults.syncErrorChance = 0;
      return true;
    });
  }

  /**
   * Empties the directory of a machine that is down. The replica then refuses to start, which does not fail the run.
   */
  wipe(replica: number): void {
    this.cluster.machines[replica]?.storage.wipe();
    this.excused.add(replica);
    this.note(`wipe ${replica}`);
  }

  /** Formats and boots a machine for an added replica. */
  join(replica: number, membership: Membership): void {
    formatJoining(this.cluster, replica, membership, () => this.boot(replica));
  }

  /** Runs the stage's pending checks. Called after every event. */
  look(): void {
    this.watchers = this.watchers.filter((isDone) => !isDone());
  }

  /** Multiplies the latency of a healthy disk by `factor`. A factor of 1 restores it. */
  slowDisk(replica: number, factor: number): void {
    this.setLatency(replica, factor);
    this.note(`disk of ${replica} slower by ${factor}`);
  }

  private setLatency(replica: number, factor: number): void {
    const faults = this.cluster.machines[replica]?.storage.faults;
    if (faults === undefined) return;
    const slower = ([low, high]: readonly [number, number]): [number, number] => [low * factor, high * factor];
    faults.latencyUs = slower(noFaults.latencyUs);
    faults.syncLatencyUs = slower(noFaults.syncLatencyUs);
  }

  /** Like `slowDisk`, for writes and syncs of files whose names start with `prefix`. */
  slowFiles(replica: number, prefix: string, factor: number): void {
    const storage = this.cluster.machines[replica]?.storage;
    if (storage === undefined) return;
    const slow = this.slow.get(replica) ?? new Map<string, number>();
    if (!this.slow.has(replica)) this.watchFiles(replica, slow);
    slow.set(prefix, factor);
    this.note(`${prefix} of ${replica} slower by ${factor}`);
  }

  /**
   * Hooks the disk's writes and syncs, so that each uses the latency factor that `slow` gives for its file's prefix.
   */
  private watchFiles(replica: number, slow: Map<string, number>): void {
    const storage = this.cluster.machines[replica]?.storage;
    if (storage === undefined) return;
    this.slow.set(replica, slow);
    const before = storage.watcher;
    const set = (file: string): void => {
      const found = [...slow].find(([prefix]) => file.startsWith(prefix));
      this.setLatency(replica, found?.[1] ?? 1);
    };
    storage.watcher = {
      write: (file) => {
        set(file);
        return before?.write(file) ?? 'kept';
      },
      sync: (file) => {
        set(file);
        before?.sync(file);
      },
      syncDirectory: (changes) => before?.syncDirectory(changes),
      mayFailToRead: (file, offset, lengthBytes) => before?.mayFailToRead(file, offset, lengthBytes) ?? true,
      told: (freeBytes) => before?.told(freeBytes),
      failed: (call, code) => before?.failed(call, code),
    };
  }

  note(text: string): void {
    this.cluster.note('ploy', text);
  }
}

/** Advances a scenario during a run. */
export class ScenarioRunner {
  ended = false;
  /** The number of conditions that the scenario has yielded. */
  acts = 0;
  readonly stage: Stage;
  private readonly steps: Generator<() => boolean, void, void>;
  private waiting: () => boolean = () => true;

  constructor(scenario: Scenario, stage: Stage) {
    this.stage = stage;
    this.steps = scenario(stage);
  }

  /** Called after every event. Resumes the scenario for as long as its current condition holds. */
  advance(): void {
    this.stage.look();
    while (!this.ended && this.waiting()) {
      const step = this.steps.next();
      if (step.done === true) this.ended = true;
      else {
        this.acts += 1;
        this.waiting = step.value;
      }
    }
  }
}
