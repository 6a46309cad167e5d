import { formatView } from '@kimberlite/base';
import type { StatusRow } from '@kimberlite/wire';
import type { Change } from './event-ring.ts';

/** What a node sees at one moment. Events come from comparing two of these, so they cannot quote a client's data. */
export interface Observation {
  readonly row: StatusRow;
  /** For each other member, whether the connection is up. */
  readonly connections: ReadonlyMap<number, boolean>;
}

type Comparison = (before: Observation, now: Observation) => Iterable<Change>;

const list = (replicas: readonly number[]): string => replicas.join(', ');

function* views({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  if (row.view === before.view && row.status === before.status) return;
  // Report a new primary only after normal operation or a view change. A replica that has recovered joins a view that
  // is not new.
  if (row.status === 'normal' && (before.status === 'normal' || before.status === 'view-change')) {
    yield { kind: 'view', level: 'info', message: `Replica ${row.primary} is primary in ${formatView(row.view)}` };
    return;
  }
  if (row.status === before.status) return;
  const level = row.status === 'quarantined' ? 'error' : 'info';
  if (row.status === 'view-change') yield { kind: 'view', level: 'warn', message: 'A view change began' };
  else yield { kind: 'status', level, message: `Replica ${row.replica} is ${row.status}` };
}

function* quorum({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  const has = row.health?.hasQuorum ?? false;
  // Report nothing during a view change: no replica has a quorum then, and the view change has its own event.
  if (has === (before.health?.hasQuorum ?? false) || row.status !== 'normal') return;
  const message = has ? 'In contact with a quorum' : 'Lost contact with the quorum';
  yield { kind: 'status', level: has ? 'info' : 'warn', message };
}

function* connections(before: Observation, now: Observation): Iterable<Change> {
  for (const [peer, isUp] of now.connections) {
    if (isUp === (before.connections.get(peer) ?? false)) continue;
    const message = `${isUp ? 'Connected to' : 'Lost the connection to'} replica ${peer}`;
    yield { kind: 'connection', level: isUp ? 'info' : 'warn', message };
  }
}

function* membership({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  if (row.epoch !== before.epoch) {
    const standbys = row.standbys.length === 0 ? '' : `; standbys ${list(row.standbys)}`;
    yield { kind: 'membership', level: 'info', message: `Epoch ${row.epoch}: voters ${list(row.voters)}${standbys}` };
  }
  if (before.versionInForce > 0 && row.versionInForce !== before.versionInForce) {
    yield { kind: 'membership', level: 'info', message: `Protocol version ${row.versionInForce} is in force` };
  }
}

function* checkpoints({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  // Report no checkpoint at boot, when it was merely found on disk.
  if (before.health === undefined || row.checkpoint === before.checkpoint) return;
  yield { kind: 'checkpoint', level: 'info', message: `Checkpoint at op ${row.checkpoint}` };
}

const diskChanges: Readonly<Record<StatusRow['diskRoom'], Omit<Change, 'kind'>>> = {
  enough: { level: 'info', message: 'Disk space is available again' },
  little: { level: 'warn', message: 'Disk space is low' },
  none: { level: 'error', message: 'The disk is full' },
};

function* disk({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  if (row.diskRoom !== before.diskRoom) yield { kind: 'warning', ...diskChanges[row.diskRoom] };
  if (row.damageFound > before.damageFound) {
    yield { kind: 'warning', level: 'error', message: `Found damage on disk (${row.damageFound} since the start)` };
  }
  if (row.damageRepaired > before.damageRepaired) {
    yield { kind: 'warning', level: 'info', message: `Repaired damage (${row.damageRepaired} since the start)` };
  }
}

function* warnings({ row: before }: Observation, { row }: Observation): Iterable<Change> {
  const has = (of: StatusRow, code: string): boolean => of.warnings?.some((each) => each.code === code) ?? false;
  for (const { code, message } of row.warnings ?? []) {
    if (!has(before, code)) yield { kind: 'warning', level: 'warn', message: `Warning ${code}: ${message}` };
  }
  for (const { code } of before.warnings ?? []) {
    if (!has(row, code)) yield { kind: 'warning', level: 'info', message: `Warning ${code} cleared` };
  }
}

const comparisons: readonly Comparison[] = [connections, membership, views, quorum, checkpoints, disk, warnings];

export const describeChanges = (before: Observation, now: Observation): readonly Change[] =>
  comparisons.flatMap((compare) => [...compare(before, now)]);
