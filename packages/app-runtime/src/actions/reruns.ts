import type { ActionRuns, RunHandle } from './action-runs.ts';
import type { RunRequest } from './run.ts';
import type { RunEnd } from './protocol/messages.ts';

interface Attempt {
  readonly request: RunRequest;
  readonly done: (end: RunEnd) => void;
  handle: RunHandle;
}

const isUnattributed = (end: RunEnd): boolean => end.type === 'failed' && end.isShared === true;

/**
 * Splits a group of attempts in two, to narrow down which one is at fault. It splits by action name if there are
 * several, because the fault is usually in one action.
 */
function split(group: readonly Attempt[]): Attempt[][] {
  const names = [...new Set(group.map(({ request }) => request.job.name))];
  const sideOf = ({ request }: Attempt, place: number): number =>
    (names.length > 1 ? names.indexOf(request.job.name) : place) % 2;
  return [0, 1].map((side) => group.filter((attempt, place) => sideOf(attempt, place) === side));
}

/**
 * Finds which background action crashed a child process that several attempts shared. The attempts run again in a spare
 * process, in ever smaller groups, and only an attempt that crashes the process on its own counts as failed. Otherwise
 * the healthy actions would retry together with the faulty one, and use up their attempts.
 */
export class Reruns {
  private readonly open: () => ActionRuns | null;
  private readonly held = new Set<Attempt>();
  private readonly groups: Attempt[][] = [];
  private readonly arrived: Attempt[] = [];
  private spare: ActionRuns | null = null;

  /** `open` starts a process with the current module, or returns null if the node runs no more actions. */
  constructor(open: () => ActionRuns | null) {
    this.open = open;
  }

  /**
   * The attempts that wait for the spare process or run in it. They must keep their slots, which bounds their number.
   */
  get size(): number {
    return this.held.size;
  }

  /** Begins an attempt in `runs`, and returns a function that aborts it. */
  run(runs: ActionRuns, request: RunRequest, done: Attempt['done']): RunHandle['abort'] {
    const attempt: Attempt = { request, done, handle: runs.submit(request) };
    void attempt.handle.ended.then((end) => (isUnattributed(end) ? this.hold(attempt) : done(end)));
    return (message) => {
      this.held.delete(attempt);
      attempt.handle.abort(message);
    };
  }

  /** Ends the spare process. Call this only once `open` returns null, so that no new one starts. */
  async stop(): Promise<void> {
    await this.spare?.stop(0);
  }

  private hold(attempt: Attempt): void {
    this.held.add(attempt);
    if (this.arrived.push(attempt) === 1) setImmediate(() => void this.work());
  }

  private async work(): Promise<void> {
    while (this.spare === null) {
      if (this.arrived.length > 0) this.groups.push(this.arrived.splice(0));
      const group = this.groups.shift()?.filter((attempt) => this.held.has(attempt));
      if (group === undefined) return;
      if (group.length === 0) continue;
      this.spare = this.open();
      await Promise.all(group.map((attempt) => this.repeat(attempt)));
      await this.spare?.stop(0);
      this.spare = null;
      this.groups.push(...split(group.filter((attempt) => this.held.has(attempt))));
    }
  }

  private async repeat(attempt: Attempt): Promise<void> {
    let end: RunEnd = { type: 'notRun', message: 'this node runs no more actions' };
    if (this.spare !== null) {
      attempt.handle = this.spare.submit(attempt.request);
      end = await attempt.handle.ended;
    }
    if (!isUnattributed(end) && this.held.delete(attempt)) attempt.done(end);
  }
}
