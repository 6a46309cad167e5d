import {
  assert,
  type Checksum,
  type Op,
  type PrepareHeader,
  type RecoveredLog,
  type RecoveredSlot,
  type View,
} from '@kimberlite/base';
import type { HeaderRecord } from '../format/header-record.ts';
import { decideAbove, decideWanted, type Seen, type SeenAbove } from './recovery-table.ts';

/** What the replica knows of its log from its superblock. */
export interface Wanted {
  /** The starting checkpoint; only later slots are recovered. Without it the log starts at op 1. */
  readonly base?: { readonly op: Op; readonly id: Checksum };
  readonly view: View;
  readonly logView: View;
  readonly suffix: readonly { readonly op: Op; readonly id: Checksum | null; readonly header: PrepareHeader | null }[];
}

/** B of Table D. `intact` is the prepare the header record names. */
export type BodyState = 'none' | 'bad' | 'intact';

/** What opening the log found, by op from 1. */
export interface SlotSource {
  /** The lowest retained op. Earlier ops were acknowledged and may have been trimmed. @default 1 */
  readonly lowest?: number;
  /** The highest op with a header record, intact or damaged. */
  readonly highest: number;
  readonly header: (op: number) => HeaderRecord;
  readonly body: (op: number) => BodyState;
  /** For a bad body, an intact prepare of the same op that may not be the newest. */
  readonly aside?: (op: number) => PrepareHeader | null;
}

const seenBody = <Kind>(body: BodyState, header: Kind): Kind | 'none' | 'bad' => (body === 'intact' ? header : body);

function seenAbove(header: HeaderRecord, logView: View): SeenAbove {
  if (header.state !== 'header') return header.state;
  return header.header.view === logView ? 'current' : 'other';
}

function seenWanted(header: HeaderRecord, id: Checksum): Seen {
  if (header.state !== 'header') return header.state;
  return header.header.id === id ? 'wanted' : 'other';
}

/** Row 2 and the head: the highest op in the log, and what above it stays undecided. */
function findHead(source: SlotSource, wanted: Wanted): { readonly head: number; readonly undecided: readonly Op[] } {
  const suffixHead = wanted.suffix.reduce((highest, entry) => Math.max(highest, entry.op), 0);
  // An unsettled log ends where its suffix was frozen; what lies higher belongs to nobody (pitfall 52).
  if (wanted.view > wanted.logView) return { head: Math.max(suffixHead, wanted.base?.op ?? 0), undecided: [] };
  let head = Math.max(suffixHead, wanted.base?.op ?? 0);
  const undecidable: Op[] = [];
  // Never stops at a hole: an acknowledged op may lie above it (pitfall 47).
  for (let at = head + 1; at <= source.highest; at++) {
    const header = seenAbove(source.header(at), wanted.logView);
    // A view has one prepare an op, so there is no newer one of it.
    const isCurrent = source.aside?.(at)?.view === wanted.logView;
    const verdict = decideAbove(header, isCurrent ? 'current' : seenBody(source.body(at), header));
    if (verdict === 'durable' || verdict === 'faulty') head = at;
    else if (verdict === 'undecidable') undecidable.push(at as Op);
  }
  return { head, undecided: undecidable.filter((op) => op > head) };
}

function recoverSlot(source: SlotSource, at: number, id: Checksum | null, known: PrepareHeader | null): RecoveredSlot {
  const record = source.header(at);
  const op = at as Op;
  if (id === null) {
    // Blank. Only a slot that is certainly empty may be nacked (Table A.4).
    const intact = source.body(at) === 'intact';
    if (record.state === 'none' && !intact) return { op, id, header: null, state: 'missing' };
    const found = intact && record.state === 'header' ? { found: record.header } : {};
    return { op, id, header: null, state: 'faulty', ...found };
  }
  const seen = seenWanted(record, id);
  const aside = source.aside?.(at) ?? null;
  const isAside = aside?.id === id;
  const found = record.state === 'header' && record.header.id === id ? record.header : null;
  const header = known !== null && known.id === id ? known : isAside ? aside : found;
  return { op, id, header, state: decideWanted(seen, isAside ? 'wanted' : seenBody(source.body(at), seen)) };
}

/** Whether all up to the base is here too. Asked only of a log that nothing was let go of, so of a short one. */
function isWhole(source: SlotSource, base: number): boolean {
  if ((source.lowest ?? 1) > 1) return false;
  for (let op = 1; op <= base; op++) if (source.header(op).state !== 'header') return false;
  return true;
}

/**
 * A replica that has fetched a checkpoint has a gap below it, until the log is trimmed and after. What is damaged was here, and
 * can be mended.
 */
function missingTo(source: SlotSource, base: number): Op {
  let op = base;
  while (op >= (source.lowest ?? 1) && source.header(op).state !== 'none') op--;
  return op as Op;
}

/** Above the base, from the head down: what the log wants there is linked from above. */
function recoverSlots(source: SlotSource, wanted: Wanted, head: number): readonly RecoveredSlot[] {
  const suffix = new Map(wanted.suffix.map((entry) => [entry.op as number, entry]));
  const suffixHead = Math.max(0, ...suffix.keys());
  const suffixLow = Math.min(head, ...suffix.keys());
  const lowest = source.lowest ?? 1;
  const slots: RecoveredSlot[] = [];
  let link: Checksum | null = null;
  for (let at = head; at > (wanted.base?.op ?? 0); at--) {
    const entry = suffix.get(at);
    const record = source.header(at);
    // Above the suffix the log view's own records count by themselves: a view has one prepare an op.
    const header = record.state === 'header' ? record.header : (source.aside?.(at) ?? null);
    const own: Checksum | null = at > suffixHead && header?.view === wanted.logView ? header.id : null;
    const found = recoverSlot(source, at, entry?.id ?? link ?? own, entry?.header ?? null);
    // Trimmed, because a checkpoint covered it: that it is not here is no sign that it never was.
    const slot = at < lowest && found.state === 'missing' ? { ...found, state: 'faulty' as const } : found;
    link = slot.header === null ? null : slot.header.parent;
    if (slot.id !== null || slot.state !== 'missing') slots.push(slot);
    // Far behind, and without the state yet that it fetches: there may be millions of ops down to the next that is here.
    else if (at <= suffixLow) at = Math.min(at, Math.max(source.highest + 1, lowest));
  }
  return slots.reverse();
}

/** Applies the log-slot recovery rules (docs/internals/protocol.md) to the scanned slots. */
export function recoverLog(source: SlotSource, wanted: Wanted): RecoveredLog {
  assert(wanted.view >= wanted.logView, 'the log view is never above the view');
  const { head, undecided } = findHead(source, wanted);
  const slots = recoverSlots(source, wanted, head);
  const base = wanted.base?.op ?? 0;
  const missing = missingTo(source, base);
  const below = { isWhole: isWhole(source, base), ...(missing === 0 ? {} : { missingTo: missing }) };
  const certain = { slots, head: head as Op, headCertain: true, ...below };
  return undecided.length === 0 ? certain : { ...certain, headCertain: false, undecided };
}
