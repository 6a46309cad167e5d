import { backoffMs } from '@kimberlite/base';
import type { StatusWarning } from '@kimberlite/wire';
import type { ActionProcess, ProcessEvents } from './action-process.ts';
import { restartMs, retiredMax } from './protocol/limits.ts';
import type { RunEnd } from './protocol/messages.ts';

export type Launch = (events: ProcessEvents) => ActionProcess;

export interface SupervisorEvents extends ProcessEvents {
  /** A run's process has gone. The receiver must call `release`. */
  readonly lost: (run: number, end: RunEnd) => void;
}

/** Keeps one process running for the current module, and those of earlier modules until their runs have ended. */
export class Supervisor {
  private readonly events: SupervisorEvents;
  /** The runs of each process, oldest process first. */
  private readonly processes = new Map<ActionProcess, Set<number>>();
  private current: ActionProcess | null = null;
  /**
   * The process that `prepare` has started. `settle` is called with null when it is ready, or with the reason why it
   * failed.
   */
  private next: { readonly process: ActionProcess; readonly settle: (why: string | null) => void } | null = null;
  private restart: NodeJS.Timeout | undefined;
  /** How many processes have ended since a run last began. It sets the restart backoff. */
  private failures = 0;
  /** Why the last process ended, until the next is ready. */
  private problem: string | null = null;

  constructor(events: SupervisorEvents) {
    this.events = events;
  }

  get isReady(): boolean {
    return this.current?.isReady === true;
  }

  warnings(waiting = 'actions and routes'): readonly StatusWarning[] {
    if (this.problem === null) return [];
    return [{ code: 'actions-unavailable', message: `${waiting} are waiting: their process ${this.problem}` }];
  }

  /**
   * Starts the process for a later `replace` with the same module, and resolves once it is ready. The current one
   * serves on.
   */
  prepare(launch: Launch): Promise<void> {
    this.discardNext();
    return new Promise((resolve, reject) => {
      const settle = (why: string | null): void =>
        why === null ? resolve() : reject(new Error(`the new process of the actions ${why}`));
      this.next = { process: this.launch(launch), settle };
      if (this.next.process.isReady) resolve();
    });
  }

  /** Retires the current process. With null, none takes its place. */
  replace(launch: Launch | null): void {
    clearTimeout(this.restart);
    this.current = null;
    this.failures = 0;
    this.problem = null;
    for (const process of this.processes.keys()) this.endIfUnused(process);
    for (const process of [...this.processes.keys()].slice(0, -retiredMax))
      this.drop(process, { type: 'interrupted', message: `it was still running after ${retiredMax + 1} reloads` });
    if (launch === null) return this.discardNext();
    this.use(this.next?.process ?? this.launch(launch));
    this.next = null;
  }

  /** Assigns a run to the current process, and returns that process. Call this only while `isReady`. */
  assign(run: number): ActionProcess {
    const process = this.current as ActionProcess;
    this.processes.get(process)?.add(run);
    this.failures = 0;
    return process;
  }

  release(process: ActionProcess, run: number): void {
    this.processes.get(process)?.delete(run);
    this.endIfUnused(process);
  }

  /** Ends the process that `prepare` has started. */
  discardNext(why = 'was stopped'): void {
    this.next?.process.kill();
    this.next?.settle(why);
    this.next = null;
  }

  private use(process: ActionProcess): void {
    this.current = process;
    this.processes.set(process, new Set());
    if (process.isReady) this.events.ready();
  }

  private launch(launch: Launch): ActionProcess {
    const process = launch({
      ...this.events,
      ready: () => {
        if (process === this.next?.process) this.next.settle(null);
        if (process === this.current) this.problem = null;
        this.events.ready();
      },
      ended: (why) => {
        if (process === this.next?.process) return this.discardNext(why);
        if (process === this.current) {
          this.current = null;
          this.problem = why;
          const pauseMs = backoffMs(restartMs.min, this.failures++, { maxMs: restartMs.max });
          this.restart = setTimeout(() => this.use(this.launch(launch)), pauseMs);
        }
        this.events.ended(why);
        const isShared = (this.processes.get(process)?.size ?? 0) > 1;
        this.drop(process, { type: 'failed', message: `its process ${why}`, isShared });
      },
    });
    return process;
  }

  private endIfUnused(process: ActionProcess): void {
    if (process === this.current || this.processes.get(process)?.size !== 0) return;
    this.processes.delete(process);
    process.kill();
  }

  private drop(process: ActionProcess, end: RunEnd): void {
    const runs = this.processes.get(process) ?? [];
    this.processes.delete(process);
    process.kill();
    for (const run of runs) this.events.lost(run, end);
  }
}
