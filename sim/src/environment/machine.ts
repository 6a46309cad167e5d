import type { ReplicaId } from '@kimberlite/base';
import type { Host, HostTimer, LogHistoryStore, Ports } from '@kimberlite/host';
import type { Completion, Disk, LogMark } from '@kimberlite/log';
import type { KernelState } from '@kimberlite/kernel';
import type { Effect, LogHistory, ReplicaMark } from '@kimberlite/vsr';
import { assertReplica } from '../checkers/replica-invariants.ts';
import type { SimClock } from './clock.ts';
import type { SimDisk } from './disk.ts';
import type { Scheduled, Scheduler } from './scheduler.ts';

/** A disk that survives its machine's crashes, except for what was not synced. */
export interface CrashableDisk extends Disk {
  /** Simulates power loss. Pending calls never complete, and any unsynced data may be lost. */
  readonly crash: () => void;
  /** Replaces the disk with an empty one. */
  readonly wipe: () => void;
}

/** The outputs and notifications of a machine. The cluster routes them. */
export interface MachineOutlets {
  readonly sendPeer: (from: ReplicaId, to: ReplicaId, frame: Uint8Array) => void;
  readonly sendClient: (from: ReplicaId, connection: number, frame: Uint8Array) => void;
  readonly waitingBytes: (connection: number) => number;
  readonly closeClient: (from: ReplicaId, connection: number, reason: string) => void;
  readonly applied: (from: ReplicaId, applied: Extract<Effect, { readonly type: 'apply-effects' }>) => void;
  readonly log: (from: ReplicaId, level: string, message: string, fields: Record<string, unknown>) => void;
  readonly mark: (from: ReplicaId, name: ReplicaMark | LogMark) => void;
  readonly fatal: (from: ReplicaId, error: Error) => void;
  /** The machine went down, by an armed crash, by `crash`, or after `fatal`. */
  readonly down: (from: ReplicaId) => void;
  /** One input was handled. */
  readonly turned: (from: ReplicaId) => void;
  /** A timer is about to be handled. */
  readonly timerFired: (from: ReplicaId, timer: HostTimer) => void;
  readonly powered: (from: ReplicaId, power: Power) => void;
}

/** How long the log history takes to become durable. */
const historySaveUs = 20_000;

export type Power = 'off' | 'on' | 'paused';

/**
 * One machine: a process that runs the host, plus the disk and clock that outlive it. Every input passes through
 * `input`, so a pause delays it and a crash drops it. An armed crash can fire at a port call, so it may fall between
 * any two effects.
 */
export class Machine {
  readonly replica: ReplicaId;
  readonly disk: CrashableDisk;
  /** The simulated disk below any wrappers in `disk`. Faults are injected here. */
  readonly storage: SimDisk;
  readonly clock: SimClock;
  power: Power = 'off';
  /** Counts boots. Callbacks of an earlier boot are dropped. */
  incarnation = 0;
  /** Whether the host is handling an input. */
  isHandling = false;
  host: Host<KernelState> | null = null;
  /** The durable log history, which a real node keeps in a file beside its log. */
  logHistory: LogHistory | undefined;
  private readonly scheduler: Scheduler;
  private readonly outlets: MachineOutlets;
  private readonly timers = new Map<HostTimer, Scheduled>();
  private held: (() => void)[] = [];
  private isBlocked = false;
  private crashAfterCalls: number | null = null;
  private whenArmedCrash: () => void = () => {};

  constructor(options: {
    readonly replica: ReplicaId;
    readonly disk: CrashableDisk;
    readonly storage: SimDisk;
    readonly clock: SimClock;
    readonly scheduler: Scheduler;
    readonly outlets: MachineOutlets;
  }) {
    this.replica = options.replica;
    this.disk = options.disk;
    this.storage = options.storage;
    this.clock = options.clock;
    this.scheduler = options.scheduler;
    this.outlets = options.outlets;
  }

  /** @deprecated Use `storage`. This name stays because users' scenarios can reach it through `Stage.cluster`. */
  get platter(): SimDisk {
    return this.storage;
  }

  /** Starts a process. `createHost` receives ports that stop working when this process ends. */
  boot(monotonicOriginUs: number, createHost: (ports: Ports) => Host<KernelState>, opened: () => void): void {
    this.incarnation += 1;
    this.power = 'on';
    this.outlets.powered(this.replica, 'on');
    this.clock.boot(monotonicOriginUs);
    const host = createHost(this.createPorts(this.incarnation));
    this.host = host;
    this.input(() => host.start(opened));
  }

  /** Returns the store in which the current process saves its log history. A crash loses a save that is under way. */
  logHistoryStore(): LogHistoryStore {
    const { incarnation } = this;
    return {
      load: () => this.logHistory,
      save: (history) =>
        void this.scheduler.after(historySaveUs, () => {
          if (this.incarnation === incarnation && this.power !== 'off') this.logHistory = history;
        }),
    };
  }

  /** Ends the process and crashes the disk. */
  crash(): void {
    if (this.power === 'off') return;
    this.power = 'off';
    this.host = null;
    this.crashAfterCalls = null;
    this.held = [];
    this.isBlocked = false;
    for (const timer of this.timers.values()) this.scheduler.cancel(timer);
    this.timers.clear();
    this.disk.crash();
    this.outlets.powered(this.replica, 'off');
    this.outlets.down(this.replica);
  }

  /** Crashes after `calls` more port calls, possibly in the middle of an input, then calls `struck`. */
  armCrash(calls: number, struck: () => void = () => {}): void {
    this.crashAfterCalls = calls;
    this.whenArmedCrash = struck;
  }

  disarm(): void {
    this.crashAfterCalls = null;
  }

  pause(): void {
    if (this.power !== 'on') return;
    this.power = 'paused';
    this.outlets.powered(this.replica, 'paused');
  }

  /** Delivers the inputs that the pause delayed, in order. */
  resume(): void {
    if (this.power !== 'paused') return;
    this.power = 'on';
    this.outlets.powered(this.replica, 'on');
    this.deliverHeld();
  }

  private deliverHeld(): void {
    const { incarnation } = this;
    for (const run of this.held.splice(0)) if (this.incarnation === incarnation) this.input(run);
  }

  /** Passes one input to the host. An exception is fatal, as in a real process. */
  input(run: () => void): void {
    if (this.power === 'off') return;
    if (this.power === 'paused' || this.isBlocked) {
      this.held.push(run);
      return;
    }
    const { incarnation, isHandling } = this;
    try {
      this.isHandling = true;
      run();
      const state = isHandling ? undefined : this.host?.inspect();
      if (state !== undefined) assertReplica(state);
    } catch (error) {
      if (this.incarnation === incarnation && this.host !== null) {
        this.outlets.fatal(this.replica, error instanceof Error ? error : new Error(String(error)));
      }
    }
    this.isHandling = isHandling;
    if (this.host === null || this.incarnation !== incarnation) return;
    if (this.clock.aheadUs > 0) this.block();
    this.outlets.turned(this.replica);
  }

  /** Holds all inputs for the time that the last one has spent in blocking reads. */
  private block(): void {
    this.isBlocked = true;
    this.afterBlockingReads(() => {
      this.isBlocked = false;
      this.deliverHeld();
    });
  }

  /** Runs `run` when the blocking reads so far have ended, unless the process ends first. */
  private afterBlockingReads(run: () => void): void {
    if (this.clock.aheadUs === 0) return run();
    const { host } = this;
    this.scheduler.after(this.clock.aheadUs, () => this.host === host && run());
  }

  /** Whether this boot may make a port call. Counts the call towards an armed crash, and fires it when due. */
  private live(incarnation: number): boolean {
    if (this.incarnation !== incarnation || this.power === 'off') return false;
    if (this.crashAfterCalls === null) return true;
    if (this.crashAfterCalls > 0) {
      this.crashAfterCalls -= 1;
      return true;
    }
    this.crash();
    this.whenArmedCrash();
    return false;
  }

  private createPorts(incarnation: number): Ports {
    const { outlets, replica } = this;
    const live = (): boolean => this.live(incarnation);
    return {
      network: { send: (to, frame) => live() && this.afterBlockingReads(() => outlets.sendPeer(replica, to, frame)) },
      clients: {
        waitingBytes: (connection) => outlets.waitingBytes(connection),
        send: (connection, frame) => live() && outlets.sendClient(replica, connection, frame),
        close: (connection, reason) => live() && outlets.closeClient(replica, connection, reason),
      },
      disk: this.createDiskPort(incarnation),
      clock: { read: () => this.clock.read() },
      timers: {
        set: (timer, delayMs) => live() && this.setTimer(incarnation, timer, delayMs),
        cancel: (timer) => this.incarnation === incarnation && this.cancelTimer(timer),
        defer: (turn) => live() && this.later(incarnation, 0, turn),
      },
      metrics: { count: () => {}, gauge: () => {} },
      journal: {
        write: (level, message, fields) => outlets.log(replica, level, message, fields),
      },
      applied: { execute: (applied) => live() && outlets.applied(replica, applied) },
      mark: (name) => outlets.mark(replica, name),
      fatal: (error) => this.incarnation === incarnation && this.power !== 'off' && outlets.fatal(replica, error),
    };
  }

  private later(incarnation: number, delayUs: number, run: () => void): Scheduled {
    return this.scheduler.after(delayUs, () => {
      if (this.incarnation === incarnation) this.input(run);
    });
  }

  private setTimer(incarnation: number, timer: HostTimer, delayMs: number): void {
    this.cancelTimer(timer);
    const scheduled = this.scheduler.after(this.clock.aheadUs + this.clock.trueDelayUs(delayMs * 1000), () => {
      if (this.incarnation !== incarnation) return;
      // Check that the timer is still current when the input runs. A pause can delay the input, and the timer may be
      // reset or cancelled meanwhile.
      this.input(() => {
        if (this.timers.get(timer) !== scheduled) return;
        this.timers.delete(timer);
        this.outlets.timerFired(this.replica, timer);
        this.host?.timerFired(timer);
      });
    });
    this.timers.set(timer, scheduled);
  }

  private cancelTimer(timer: HostTimer): void {
    const scheduled = this.timers.get(timer);
    if (scheduled === undefined) return;
    this.scheduler.cancel(scheduled);
    this.timers.delete(timer);
  }

  private createDiskPort(incarnation: number): Disk {
    const { disk } = this;
    const live = (): boolean => this.live(incarnation);
    const back =
      <T>(done: Completion<T>): Completion<T> =>
      (result) => {
        if (this.incarnation === incarnation) this.input(() => done(result));
      };
    return {
      list: (done) => live() && disk.list(back(done)),
      create: (file, sizeBytes, done) => live() && disk.create(file, sizeBytes, back(done)),
      size: (file, done) => live() && disk.size(file, back(done)),
      read: (file, offset, lengthBytes, done) => live() && disk.read(file, offset, lengthBytes, back(done)),
      readNow: (file, offset, into) => {
        if (this.incarnation === incarnation) this.clock.block(this.storage.faults.blockingReadUs);
        return this.storage.readNow(file, offset, into);
      },
      write: (file, offset, bytes, done) => live() && disk.write(file, offset, bytes, back(done)),
      append: (file, bytes, done) => live() && disk.append(file, bytes, back(done)),
      writeDurable: (file, offset, bytes, done) => live() && disk.writeDurable(file, offset, bytes, back(done)),
      sync: (file, done) => live() && disk.sync(file, back(done)),
      syncDirectory: (done) => live() && disk.syncDirectory(back(done)),
      rename: (from, to, done) => live() && disk.rename(from, to, back(done)),
      remove: (file, done) => live() && disk.remove(file, back(done)),
      free: (done) => live() && disk.free(back(done)),
    };
  }
}
