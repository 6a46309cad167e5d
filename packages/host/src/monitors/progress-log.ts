import { checkpointParts } from '@kimberlite/base';
import { type Group, type Replica, replicaStatus } from '@kimberlite/vsr';
import type { Ports } from '../ports.ts';

/** A checkpoint that is being read; of `parts` so many are decoded. */
export interface Loading {
  readonly op: number;
  readonly done: number;
  readonly parts: number;
}

/** Null: none is. */
export function loadingOf<State>(replica: Replica<State> | undefined): Loading | null {
  const loading = replica?.stateSync.loading ?? null;
  if (loading === null) return null;
  const { header, contentBytes } = loading.ref;
  return { op: header.op, done: loading.next, parts: checkpointParts(contentBytes) };
}

/** Everybody was asked so often, for a quarter of a minute, and nobody has one to trust. Mostly the first answer brings one. */
const roundsInVain = 100;

/** The only voter has nobody to leave its view to: for so long it has applied nothing of what there is. */
const stuckUs = 15_000_000;

function isStuck<State>({ group, self, status, stateSync, now, detector }: Replica<State>): boolean {
  const { loading, syncing } = stateSync;
  const { progress } = detector;
  const isOnlyVoter = group.voters.length === 1 && group.voters[0] === self;
  return isOnlyVoter && status === 'normal' && loading === null && syncing === null && now - progress.atUs > stuckUs;
}

/** What a replica waits for that only people can give it, and what they can do; null: nothing. */
export function waitsForPeople<State>(replica: Replica<State> | undefined): string | null {
  if (replica !== undefined && isStuck(replica)) {
    return `op ${replica.applied + 1} of its log is damaged, and no standby has supplied a copy; start the standbys; if that does not help, restore the newest backup`;
  }
  const syncing = replica?.stateSync.syncing ?? null;
  if (syncing === null || syncing.rounds < roundsInVain) return null;
  if (syncing.phase !== 'asking' && !syncing.isOwn) return null;
  return 'it has no usable checkpoint, and no peer offers one that a majority agrees on; start the nodes that are down, and restart quarantined nodes one at a time; if that does not help, restore the newest backup';
}

/** Tells people, and clients where it is theirs to know, what the replica has come to. */
export class ProgressLog {
  private readonly ports: Pick<Ports, 'journal' | 'network'>;
  private readonly onView: () => void;
  private view: { view: number; status: string } = { view: -1, status: '' };
  /** Phase of the state sync that was told of last; null: none is under way. */
  private syncing: string | null = null;
  private waits: string | null = null;
  /** Op of the checkpoint that is being read, and the tenths of it that were told of; null: none is. */
  private loading: { readonly op: number; readonly tenth: number } | null = null;

  /** `onView`: clients are to learn of the view, for its primary serves it. */
  constructor(ports: Pick<Ports, 'journal' | 'network'>, onView: () => void) {
    this.ports = ports;
    this.onView = onView;
  }

  /** After events were handled. */
  look<State>(replica: Replica<State>): void {
    this.announceView(replica);
    this.announceSync(replica);
    this.announceWaiting(waitsForPeople(replica));
    this.announceLoading(replica);
  }

  announceGroup({ epoch, voters, standbys, addresses }: Group): void {
    this.ports.journal.write('info', 'cluster membership changed', { epoch, voters, standbys });
    this.ports.network.meet?.(addresses);
  }

  /** Clients learn of a view once its primary serves it: everything before that is no place to send anything. */
  private announceView<State>(replica: Replica<State>): void {
    const { status, durable } = replica;
    if (durable.view === this.view.view && status === this.view.status) return;
    this.view = { view: durable.view, status };
    const { view, primary, op, commit } = replicaStatus(replica);
    this.ports.journal.write('info', `replica is ${status}`, { view, primary, op, commit });
    if (status === 'normal') this.onView();
  }

  private announceWaiting(waits: string | null): void {
    if (waits === this.waits) return;
    this.waits = waits;
    if (waits !== null) this.ports.journal.write('error', `this replica cannot continue: ${waits}`, {});
  }

  private announceSync<State>({ stateSync: { syncing }, applied, execution: { stateLoaded } }: Replica<State>): void {
    const now = syncing === null ? null : syncing.phase;
    if (now === this.syncing) return;
    const began = this.syncing === null;
    this.syncing = now;
    const logger = this.ports.journal;
    if (now === null) return logger.write('info', 'state sync ended', { applied });
    const why = stateLoaded ? 'peers have trimmed ops that this replica needs' : 'this replica has no usable state';
    if (began) logger.write('info', `state sync: ${why}`, { applied });
    if (now !== 'fetching') return;
    const { header, contentBytes } = syncing?.target ?? {};
    logger.write('info', 'state sync: fetching a checkpoint', { op: header?.op, contentBytes });
  }

  /** A large state takes seconds to read: a line at its beginning, at each tenth, and at its end. */
  private announceLoading<State>(replica: Replica<State>): void {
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

  /** Or not: then it is made of the log, or state sync begins and says so. */
  private announceLoaded<State>(
    { execution: { stateLoaded }, applied, stateSync: { syncing } }: Replica<State>,
    checkpoint: number,
  ): void {
    const logger = this.ports.journal;
    // It came from peers, and is taken over as soon as a primary has told of the log above it.
    if (syncing?.phase === 'ready') return logger.write('info', 'state loaded', {});
    if (!stateLoaded) return logger.write('warn', 'the checkpoint cannot be read', { checkpoint });
    if (applied >= checkpoint) return logger.write('info', 'state loaded', {});
    const message = 'the checkpoint cannot be read; rebuilding the state from the start of the log';
    logger.write('warn', message, { checkpoint });
  }
}
