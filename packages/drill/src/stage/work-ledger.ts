import { forcedRepeats, leadsOf, type Runs } from './repeats.ts';
import { TimerRuns } from './timer-runs.ts';
import type { WorkRecord, WorkTotals } from '../application/stage.ts';

// Tracks what becomes of an application's timers and started actions. Times are on the cluster's clock, in
// microseconds.

export interface ActionRow {
  readonly runId: string;
  readonly action: string;
  readonly state: 'pending' | 'running' | 'failed';
  readonly startedAt: number;
  readonly dueAt: number | null;
  readonly lastError: string | null;
}

export interface TimerRow {
  readonly timer: string;
  readonly state: 'pending' | 'done' | 'failed';
  readonly dueAt: number | null;
  readonly runs: number;
  readonly failures: number;
  readonly lastRunAt: number | null;
  readonly lastError: string | null;
  readonly lastErrorPart: string | null;
}

type Kind = WorkTotals['kind'];
type Fate = 'finished' | 'failed' | 'stuck' | 'lost' | 'cancelled' | 'later';

/** A timer or a started action, as it was last seen. */
interface Work {
  readonly kind: Kind;
  readonly name: string;
  readonly id: string;
  /** `gone` if its row disappeared while it was pending or running. */
  state: 'pending' | 'running' | 'done' | 'failed' | 'gone';
  /** When the work was first due. A retry does not change this. */
  readonly dueAt: number;
  readonly error: string | null;
  /** The successful runs of a timer that repeats. */
  readonly successes: number;
}

/** Extra knowledge about timers and actions, which the drill has only if it started the cluster itself. */
export interface Insight {
  readonly runs: Runs;
  /**
   * Whether the application's code can cancel each kind of work. Cancelling leaves no trace, so missing work counts as
   * lost only if this is false.
   */
  readonly mayCancel: Readonly<Record<Kind, boolean>>;
}

/**
 * How long a finished timer's row is kept. A timer that is missing this long after its due time counts as done, because
 * the clock may have jumped between two polls.
 */
const doneKeptUs = 3_600_000_000;
/** The most timer names that get their own totals. Timers with further names are counted together. */
const namesMax = 100;

const actionKey = ({ runId, startedAt }: { readonly runId: string; readonly startedAt?: number }): string =>
  `action ${startedAt} ${runId}`;
const groupOf = (timer: string): string =>
  timer.startsWith('kimberlite.cron:') ? timer : timer.replace(/(?<=[:/ ]).*|[\da-f]{8}.*|\d.*/s, '*');
const isOpen = ({ state }: Work): boolean => state === 'pending' || state === 'running';

function timerWork({ timer, state, dueAt, runs, failures, lastRunAt, lastError, lastErrorPart }: TimerRow): Work {
  // A timer that its own precondition has stopped has ended as intended, and is not a failure.
  const isDeclined = lastError === 'PreconditionFailed' && lastErrorPart?.startsWith('if[') === true;
  const error = isDeclined ? null : lastError;
  const hasGivenUpRun = state === 'pending' && error !== null && (lastRunAt ?? 0) < (dueAt ?? 0);
  return {
    kind: 'timer',
    name: groupOf(timer),
    id: timer,
    state: hasGivenUpRun ? 'failed' : state === 'failed' && isDeclined ? 'done' : state,
    dueAt: dueAt ?? 0,
    error,
    successes: state === 'pending' ? Math.max(0, runs - failures) : 0,
  };
}

function describe({ kind, name, id, state, error }: Work, fate: Fate, count: number): string {
  const what = kind === 'action' ? `${count} run(s) of the action "${name}"` : `${count} timer(s) named "${name}"`;
  if (fate === 'failed') return `${what} failed, such as ${id}: ${error}`;
  if (fate === 'lost') return `${what} disappeared before finishing, such as ${id}, although the release cancels none`;
  const why = error === null ? `is still ${state}` : `is being retried after: ${error}`;
  return `${what} did not finish, such as ${id}, which ${why}`;
}

/** Follows a tenant's timers and started actions through successive readings of `$timers` and `$actions`. */
export class WorkLedger {
  readonly timerRuns = new TimerRuns();
  private readonly all = new Map<string, Work>();

  observe(actions: readonly ActionRow[], timers: readonly TimerRow[], nowUs: number): void {
    for (const work of this.all.values()) {
      if (isOpen(work)) work.state = work.kind === 'timer' && nowUs >= work.dueAt + doneKeptUs ? 'done' : 'gone';
    }
    for (const row of actions) {
      const { action: name, runId: id, state, lastError: error } = row;
      const dueAt = Math.min(
        this.all.get(actionKey(row))?.dueAt ?? Infinity,
        error === null ? (row.dueAt ?? 0) : row.startedAt,
      );
      this.all.set(actionKey(row), { kind: 'action', name, id, state, dueAt, error, successes: 0 });
    }
    for (const row of timers) {
      const key = `timer ${row.timer}`;
      // Keep a failure that has been seen, because the next run of a repeating timer clears the error in its row.
      const keepsFailure = this.all.get(key)?.state === 'failed' && row.state === 'pending' && row.failures > 0;
      if (!keepsFailure) this.all.set(key, timerWork(row));
    }
  }

  /** Counts the timers and actions that are due by `dueByUs` and have not ended. */
  unfinished(dueByUs: number, { withRepeating = true } = {}): number {
    return [...this.all.values()].filter(
      (work) => isOpen(work) && work.dueAt <= dueByUs && (withRepeating || work.successes === 0),
    ).length;
  }

  /** Unfinished work counts as stuck if it was due by `dueByUs`. */
  record(dueByUs: number, insight: Insight | null): WorkRecord {
    const runs = insight?.runs ?? [];
    const totals = new Map<
      string,
      Pick<WorkTotals, 'kind' | 'name' | 'isLowerBound'> & Record<Fate | 'repeats', number>
    >();
    const totalsOf = (kind: Kind, given: string) => {
      const name = kind === 'timer' && totals.size >= namesMax && !totals.has(kind + given) ? '*' : given;
      const found = totals.get(kind + name) ?? {
        kind,
        name,
        finished: 0,
        isLowerBound: kind === 'action' && insight === null,
        failed: 0,
        stuck: 0,
        lost: 0,
        cancelled: 0,
        later: 0,
        repeats: 0,
      };
      totals.set(kind + name, found);
      return found;
    };
    const all = new Map(this.all);
    for (const event of runs.flat()) {
      const { type, name, runId: id } = event;
      if (type === 'interrupted') totalsOf('action', name).repeats++;
      if (type === 'finished' && (all.get(actionKey(event))?.state ?? 'gone') === 'gone')
        all.set(actionKey(event), { kind: 'action', name, id, state: 'done', dueAt: 0, error: null, successes: 0 });
    }
    const problems = new Map<string, string>();
    for (const work of all.values()) {
      const [fate, counts] = [fateOf(work, dueByUs, insight), totalsOf(work.kind, work.name)];
      counts[fate]++;
      counts.finished += work.successes;
      if (fate === 'failed' || fate === 'stuck' || fate === 'lost')
        problems.set(fate + counts.kind + counts.name, describe({ ...work, name: counts.name }, fate, counts[fate]));
    }
    return {
      totals: [...totals].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, counts]) => counts),
      timerRuns: [...this.timerRuns.all],
      repeats: forcedRepeats(runs),
      problems: [...problems.values()],
      leads: leadsOf(runs),
    };
  }
}

function fateOf({ kind, state, dueAt }: Work, dueByUs: number, insight: Insight | null): Fate {
  if (state === 'done') return 'finished';
  if (state === 'failed') return state;
  if (state !== 'gone') return dueAt <= dueByUs ? 'stuck' : 'later';
  // An action's row is removed on success too, so without further insight a missing action counts as finished.
  if (insight === null) return kind === 'action' ? 'finished' : 'cancelled';
  return insight.mayCancel[kind] ? 'cancelled' : 'lost';
}
