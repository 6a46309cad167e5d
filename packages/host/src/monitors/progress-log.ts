import { checkpointParts } from '@kimberlite/base';
import { type Group, type Replica, replicaStatus } from '@kimberlite/vsr';
import type { Ports } from '../context/ports.ts';
import { conflictProblem } from './old-copies.ts';

/** The progress of loading a checkpoint: `done` of its `parts` are decoded. */
export interface Loading {
  readonly op: number;
  readonly done: number;
  readonly parts: number;
}

export function loadingOf<State>(replica: Replica<State> | undefined): Loading | null {
  const loading = replica?.stateSync.loading ?? null;
  // Fetching segments does not count as loading. It can take hours, and a startup probe would kill a node that loaded
  // for so long.
  if (loading === null || loading.segments === 'fetching') return null;
  const { header, contentBytes } = loading.ref;
  return { op: header.op, done: loading.next, parts: checkpointParts(contentBytes) };
}

/**
 * After this many failed rounds of asking peers for a trusted checkpoint, about 15 seconds, the replica reports that it
 * needs an operator. One round usually suffices.
 */
const failedRoundsMax = 100;

/**
 * How long a sole voter may make no progress before that needs an operator. No other replica can take over its view.
 */
const stuckUs = 15_000_000;

function isStuck<State>({ group, self, status, stateSync, now, detector, applied, head }: Replica<State>): boolean {
  const isOnlyVoter = group.voters.length === 1 && group.voters[0] === self;
  const hasState = stateSync.loading === null && stateSync.syncing === null;
  return isOnlyVoter && status === 'normal' && hasState && applied < head && now - detector.progress.atUs > stuckUs;
}

/** Describes a problem that needs an operator, with its fix. Returns null if there is none. */
export function operatorProblem<State>(replica: Replica<State> | undefined): string | null {
  const conflict = replica === undefined ? null : conflictProblem(replica);
  if (conflict !== null) return conflict;
  if (replica !== undefined && isStuck(replica)) {
    return `op ${replica.applied + 1} of its log is damaged, and no standby has supplied a copy; start the standbys; if that does not help, restore the newest backup`;
  }
  const syncing = replica?.stateSync.syncing ?? null;
  if (syncing === null || syncing.rounds < failedRoundsMax) return null;
  if (syncing.phase !== 'asking' && !syncing.isOwn) return null;
  return 'it has no usable checkpoint, and no peer offers one that a majority agrees on; start the nodes that are down, and restart quarantined nodes one at a time; if that does not help, restore the newest backup';
}

/** Logs changes of the replica's view, membership, state sync and loading, and announces new views to clients. */
export class ProgressLog {
  private readonly ports: Pick<Ports, 'journal' | 'network'>;
  private readonly onView: () => void;
  private view: { view: number; status: string } = { view: -1, status: '' };
  /** The state sync phase that was logged last; null outside a state sync. */
  private syncing: string | null = null;
  private droppedAt = 0;
  private problem: string | null = null;
  /** The checkpoint being loaded, and its progress in tenths when that was last logged. */
  private loading: { readonly op: number; readonly tenth: number } | null = null;

  /** `onView` is called when the replica becomes normal in a view. */
  constructor(ports: Pick<Ports, 'journal' | 'network'>, onView: () => void) {
    this.ports = ports;
    this.onView = onView;
  }

  /** Call it after the replica has handled events. */
  check<State>(replica: Replica<State>): void {
    this.announceView(replica);
    this.announceDropped(replica);
    this.announceSync(replica);
    this.announceProblem(operatorProblem(replica));
    this.announceLoading(replica);
  }

  announceGroup({ epoch, voters, standbys, addresses }: Group): void {
    this.ports.journal.write('info', 'cluster membership changed', { epoch, voters, standbys });
    this.ports.network.meet?.(addresses);
  }

  /** Clients learn of a view only once it is normal, because its primary cannot serve them earlier. */
  private announceView<State>(replica: Replica<State>): void {
    const { status, durable } = replica;
    if (durable.view === this.view.view && status === this.view.status) return;
    this.view = { view: durable.view, status };
    const { view, primary, op, commit } = replicaStatus(replica);
    this.ports.journal.write('info', `replica is ${status}`, { view, primary, op, commit });
    if (status === 'normal') this.onView();
  }

  private announceProblem(problem: string | null): void {
    if (problem === this.problem) return;
    this.problem = problem;
    if (problem !== null) this.ports.journal.write('error', `this replica cannot continue: ${problem}`, {});
  }

  private announceDropped<State>({ segments: { droppedAt, unobtainable } }: Replica<State>): void {
    if (droppedAt === this.droppedAt) return;
    this.droppedAt = droppedAt;
    const message = 'no replica has a segment that the state needs; rebuilding the state from another checkpoint';
    this.ports.journal.write('error', message, { segment: unobtainable, applied: droppedAt });
  }

  private announceSync<State>({
    stateSync: { syncing },
    segments,
    applied,
    execution: { stateLoaded },
  }: Replica<State>): void {
    const now = syncing === null ? null : syncing.phase;
    if (now === this.syncing) return;
    const began = this.syncing === null;
    this.syncing = now;
    const logger = this.ports.journal;
    if (now === null) return logger.write('info', 'state sync ended', { applied });
    const lag =
      segments.unconfirmed === null
        ? 'peers have trimmed ops that this replica needs'
        : 'peers can no longer confirm the local checkpoint';
    const why = stateLoaded ? lag : 'this replica has no usable state';
    if (began) logger.write('info', `state sync: ${why}`, { applied });
    if (now !== 'fetching') return;
    const { header, contentBytes } = syncing?.target ?? {};
    logger.write('info', 'state sync: fetching a checkpoint', { op: header?.op, contentBytes });
  }

  /** Loading a large state takes seconds, so log its start, each tenth, and its end. */
  private announceLoading<State>(replica: Replica<State>): void {
    if (replica.stateSync.loading?.segments === 'fetching') return;
    const loading = loadingOf(replica);
    const before = this.loading;
    if (loading === null) {
      this.loading = null;
      if (before !== null) this.announceLoaded(replica, before.op);
      return;
    }
    const { op, done, parts } = loading;
    const tenth = Math.floor((done * 10) / Math.max(1, parts));
    if (before?.op === op && before.tenth === tenth) return;
    this.loading = { op, tenth };
    this.ports.journal.write('info', 'reading the state from a checkpoint', { checkpoint: op, done, parts });
  }

  /** Logs the result of loading. After a failure, the state is rebuilt from the log or fetched by state sync. */
  private announceLoaded<State>(
    { execution: { stateLoaded }, applied, stateSync: { syncing } }: Replica<State>,
    checkpoint: number,
  ): void {
    const logger = this.ports.journal;
    // A fetched state counts as loaded once it is `ready`, although it is installed only when a primary has announced
    // the log that follows it.
    if (syncing?.phase === 'ready') return logger.write('info', 'state loaded', {});
    if (!stateLoaded) return logger.write('warn', 'the checkpoint cannot be read', { checkpoint });
    if (applied >= checkpoint) return logger.write('info', 'state loaded', {});
    const message = 'the checkpoint cannot be read; rebuilding the state from the start of the log';
    logger.write('warn', message, { checkpoint });
  }
}
