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
  private restart: NodeJS.Timeout | undefined;
  /** Processes that have ended since a run began. */
  private failures = 0;
  /** Why the last process ended, until the next is ready. */
  private problem: string | null = null;

  constructor(events: SupervisorEvents) {
    this.events = events;
  }

  get isReady(): boolean {
    return this.current?.isReady === true;
  }

  warnings(): readonly StatusWarning[] {
    if (this.problem === null) return [];
    return [{ code: 'actions-unavailable', message: `actions and routes are waiting: their process ${this.problem}` }];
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
    if (launch !== null) this.start(launch);
  }

  /** Call it only while `isReady`. */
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

  private start(launch: Launch): void {
    const process = launch({
      ...this.events,
      ready: () => {
        if (process === this.current) this.problem = null;
        this.events.ready();
      },
      ended: (why) => {
        if (process === this.current) {
          this.current = null;
          this.problem = why;
          const pauseMs = backoffMs(restartMs.min, this.failures++, { maxMs: restartMs.max });
          this.restart = setTimeout(() => this.start(launch), pauseMs);
        }
        this.events.ended(why);
        const isShared = (this.processes.get(process)?.size ?? 0) > 1;
        this.drop(process, { type: 'failed', message: `its process ${why}`, isShared });
      },
    });
    this.current = process;
    this.processes.set(process, new Set());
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
