import { checkpointParts, epochOf, prepareBody, viewInEpoch } from '@kimberlite/base';
import {
  type CheckpointInspection,
  type HeaderRecord,
  inspectCheckpoints,
  inspectOp,
  inspectSuperblock,
  listLog,
  type OpInspection,
  type Superblock,
  type SuperblockInspection,
} from '@kimberlite/log';
import { fail } from '@kimberlite/tooling';
import { decodeBatch, decodeDurableState, type DurableState } from '@kimberlite/vsr';
import { decodeCommands, toJson } from '@kimberlite/wire';
import { completed, withDirectory } from './directory.ts';

export interface CheckpointRow {
  readonly op: number;
  /** `checksum`, `contentBytes` and `parts` are null if they cannot be read from the file. */
  readonly checksum: string | null;
  readonly contentBytes: number | null;
  readonly parts: number | null;
  readonly sizeBytes: number;
  readonly intact: boolean;
  readonly problems: CheckpointInspection['problems'];
}

/** Checks and lists the checkpoint files of a data directory. */
export async function checkpointRows(path: string): Promise<readonly CheckpointRow[]> {
  const found = await withDirectory(path, (options) =>
    completed<readonly CheckpointInspection[]>((done) => inspectCheckpoints(options, done)),
  );
  return found.map(({ op, ref, sizeBytes, problems }) => ({
    op,
    checksum: ref?.checksum ?? null,
    contentBytes: ref?.contentBytes ?? null,
    parts: ref === null ? null : checkpointParts(ref.contentBytes),
    sizeBytes,
    intact: problems.length === 0,
    problems,
  }));
}

export interface WalRow {
  readonly op: number;
  readonly state: 'intact' | 'damaged';
  readonly view?: number;
  readonly timestamp?: number;
  readonly bytes?: number;
  readonly id?: string;
  readonly parent?: string;
  readonly segment?: number;
  readonly offset?: number;
}

function walRow(op: number, record: HeaderRecord): WalRow {
  if (record.state !== 'header') return { op, state: 'damaged' };
  const { view, timestamp, bodyLengthBytes, id, parent } = record.header;
  const { segment, offset } = record.place;
  return { op, state: 'intact', view, timestamp, bytes: bodyLengthBytes, id, parent, segment, offset };
}

/** Lists the header record of every op in a data directory's log. */
export async function walRows(path: string): Promise<readonly WalRow[]> {
  const rows: WalRow[] = [];
  await withDirectory(path, (options) =>
    completed<void>((done) => listLog(options, (op, record) => void rows.push(walRow(op, record)), done)),
  );
  return rows;
}

/** What `inspect superblock --json` prints. */
export interface SuperblockDocument
  extends Pick<Superblock, 'cluster' | 'replica' | 'sequence' | 'geometry'>,
    Pick<DurableState, 'view' | 'logView' | 'commit' | 'checkpoint'> {
  readonly suffix: readonly { readonly op: number; readonly id: string | null; readonly view: number | null }[];
  readonly copies: readonly object[];
}

export async function superblockDocument(path: string): Promise<SuperblockDocument> {
  const found = await withDirectory(path, (options) =>
    completed<SuperblockInspection>((done) => inspectSuperblock(options, done)),
  );
  if (!found.chosen.ok) throw fail('LogUnreadable', found.chosen.error.message);
  const { cluster, replica, sequence, geometry, payload } = found.chosen.value;
  const durable = decodeDurableState(payload);
  if (!durable.ok) throw fail('LogUnreadable', `The superblock cannot be decoded: ${durable.error}.`);
  const { view, logView, commit, checkpoint, suffix } = durable.value;
  const copies = found.copies.map((copy) =>
    copy.state === 'intact' ? { state: 'intact', sequence: copy.superblock.sequence } : copy,
  );
  const entries = suffix.map(({ op, id, header }) => ({ op, id, view: header?.view ?? null }));
  return { cluster, replica, sequence, geometry, view, logView, commit, checkpoint, suffix: entries, copies };
}

/** One prepare with its commands, as `inspect op` prints it. */
export async function opDocument(path: string, op: number): Promise<object> {
  return describeOp(
    await withDirectory(path, (options) => completed<OpInspection>((done) => inspectOp(options, op, done))),
  );
}

function describeOp({ op, file, offset, header, prepare }: OpInspection): object {
  const record = { op, record: { file, offset, state: header.state } };
  if (header.state !== 'header') {
    throw fail(
      'OpNotFound',
      header.state === 'none'
        ? `Op ${op} is not in this log.`
        : `The header record of op ${op} is damaged (${file} at ${offset}).`,
    );
  }
  const { view } = header.header;
  const parts = { epoch: epochOf(view), viewInEpoch: viewInEpoch(view) };
  const whole = { ...record, ...parts, header: header.header, place: header.place, intact: prepare !== null };
  if (prepare === null) return whole;
  const batch = decodeBatch(prepareBody(prepare));
  if (!batch.ok) return { ...whole, body: { error: batch.error } };
  const requests = batch.value.map(({ client, session, number, floor, body }) => {
    const commands = body.length === 0 ? null : decodeCommands(body);
    const decoded = commands === null ? [] : commands.ok ? commands.value.map(toJson) : { error: commands.error };
    return { client, session, number, floor, registers: session === 0, commands: decoded };
  });
  return { ...whole, requests };
}
