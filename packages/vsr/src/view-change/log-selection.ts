import { assert, type Checksum, formatView, type PrepareHeader, type Quorums } from '@kimberlite/base';
import type { ReplicaMark } from '../protocol/coverage.ts';
import { lastCommitted } from '../protocol/log-summary.ts';
import type { DoViewChangeMessage, SuffixMark } from '../protocol/message.ts';

// Log selection (Table B.1 to B.4): a pure function from do_view_change messages to the new view's log.

/** One op of the selected suffix. The id is null if no replica reported it. */
export interface SelectedEntry {
  readonly op: number;
  readonly id: Checksum | null;
  readonly header: PrepareHeader | null;
}

export type Selection =
  | { readonly type: 'wait'; readonly reason: 'quorum' | 'undecided'; readonly alarm: boolean }
  | {
      readonly type: 'chosen';
      readonly head: number;
      /** The highest op known to be committed. Nothing at or below it was truncated. */
      readonly commit: number;
      /** The ops from `max(1, min(head, max(commit, head - pipelineMax)))` to `head`, ascending. */
      readonly suffix: readonly SelectedEntry[];
      /** Greatest timestamp of all do_view_changes; the next prepare is above it. */
      readonly timestamp: number;
    };

export interface SelectionInput {
  /** The latest do_view_change of each replica, including the primary's. */
  readonly dvcs: readonly DoViewChangeMessage[];
  /** The senders that started from an old copy of their disk. They may have acknowledged more than they report. */
  readonly oldCopies?: readonly number[];
  readonly replicaCount: number;
  readonly quorums: Quorums;
  readonly pipelineMax: number;
  readonly mark?: (name: ReplicaMark) => void;
}

const markAt = (d: DoViewChangeMessage, op: number): SuffixMark | null =>
  d.suffix.find((mark) => mark.op === op) ?? null;

/** Merges the logs of the highest log view, because each may have holes. Parent links fill in blank ids. */
function unite(candidates: readonly DoViewChangeMessage[], low: number, head: number): Map<number, SelectedEntry> {
  const entries = new Map<number, SelectedEntry>();
  for (let op = head; op >= low; op--) {
    let id: Checksum | null = null;
    let header: PrepareHeader | null = null;
    for (const d of candidates) {
      const mark = markAt(d, op);
      if (mark === null || mark.id === null) continue;
      assert(id === null || id === mark.id, () => `op ${op} has two ids in ${formatView(d.logView, 'log view')}`);
      id = mark.id;
      header ??= mark.header;
    }
    const parent = entries.get(op + 1)?.header?.parent ?? null;
    assert(id === null || parent === null || id === parent, () => `the log of the highest log view breaks at op ${op}`);
    entries.set(op, { op, id: id ?? parent, header });
  }
  return entries;
}

/** Whether `d` proves that no ack of `entry` from its sender counts in an earlier view. */
export function nackedBy(d: DoViewChangeMessage, entry: SelectedEntry): boolean {
  if (d.head < entry.op) return true;
  const mark = markAt(d, entry.op);
  if (mark?.nack === true) return true;
  if (mark !== null && mark.id !== null && entry.id !== null && mark.id !== entry.id) return true;
  return entry.header !== null && entry.header.view > d.logView;
}

export function heldBy(d: DoViewChangeMessage, entry: SelectedEntry): boolean {
  const mark = markAt(d, entry.op);
  return mark !== null && mark.present && mark.id !== null && mark.id === entry.id;
}

export function select(input: SelectionInput): Selection {
  const { dvcs, replicaCount, quorums, pipelineMax, mark } = input;
  const intact = dvcs.filter((d) => !input.oldCopies?.includes(d.from));
  // Replicas that started from an old copy of their disk count towards the quorum only once every voter has reported,
  // when waiting cannot bring a better log. This lets an operator roll all replicas back.
  const counted = dvcs.length === replicaCount ? dvcs : intact;
  if (counted.length < quorums.viewChange) return { type: 'wait', reason: 'quorum', alarm: false };
  const logView = Math.max(...dvcs.map((d) => d.logView));
  // The highest log view wins. A longer log from an older view may hold ops that were replaced.
  const candidates = dvcs.filter((d) => d.logView === logView);
  if (candidates.length < dvcs.length) mark?.('older-log-view-outranked');
  let head = Math.max(...candidates.map((d) => d.head));
  const commit = Math.max(head - pipelineMax, 0, ...dvcs.map((d) => d.commit));
  assert(head >= commit, () => `op ${commit} is committed, but the highest log view ends at ${head}`);
  const entries = unite(candidates, Math.max(1, Math.min(head, commit)), head);
  const remembered = Math.max(...candidates.map(({ summary }) => (summary ? lastCommitted(summary) : 0)));
  for (let op = commit + 1; op <= head; op++) {
    const entry = entries.get(op);
    assert(entry !== undefined, 'every op up to the head has an entry');
    const isHeld = dvcs.some((d) => heldBy(d, entry));
    // Keep an op that some replica holds and that the log summaries show as committed. A restart may have lowered the
    // commit numbers below it.
    if (isHeld && op <= remembered) continue;
    const nacks = (isHeld ? intact : counted).filter((d) => nackedBy(d, entry)).length;
    if (nacks >= quorums.nack) {
      mark?.('nacked-head');
      head = op - 1;
      break;
    }
    if (isHeld) continue;
    // The op may be committed, so it must not be truncated. Another replica may supply a copy or a nack.
    mark?.('waits-for-more-replicas');
    return { type: 'wait', reason: 'undecided', alarm: dvcs.length === replicaCount };
  }
  // The head must not be blank, so wait for a replica that knows its id.
  if (head > 0 && (entries.get(head)?.id ?? null) === null) {
    return { type: 'wait', reason: 'undecided', alarm: dvcs.length === replicaCount };
  }
  assert(head >= commit, 'log selection truncates no committed op');
  assert(head - commit <= pipelineMax, 'the uncommitted ops of a selected log fit the pipeline');
  const low = Math.max(1, Math.min(head, Math.max(commit, head - pipelineMax)));
  const suffix: SelectedEntry[] = [];
  for (let op = low; op <= head; op++) suffix.push(entries.get(op) ?? { op, id: null, header: null });
  const undecided = suffix.filter((entry) => entry.op > commit);
  if (!dvcs.some((d) => undecided.every((entry) => heldBy(d, entry)))) mark?.('union-of-logs');
  return { type: 'chosen', head, commit, suffix, timestamp: Math.max(...dvcs.map((d) => d.timestamp)) };
}
