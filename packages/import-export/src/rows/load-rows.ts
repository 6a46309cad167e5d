import { crc32 } from 'node:zlib';
import { commandsPerRequestMax } from '@kimberlite/base';
import { fail } from '@kimberlite/tooling';
import type { RecordSource } from '../files/field.ts';
import { convertRow, type JsonRow } from './convert-row.ts';
import type { RowFlags } from './flags.ts';
import { uuidOfRow } from './generated-keys.ts';
import type { ImportPlan } from './plan-import.ts';
import type { RowWriter } from './row-writer.ts';

/** Characters of JSON after which a batch is sent. Bounds memory when rows are large. */
const batchLengthMax = 262_144;

/** How many rows from the start of a file are stored. */
export interface Stored {
  readonly records: number;
  /** CRC-32 of those rows. It shows whether the file or the flags changed before a resume. */
  readonly checksum: number;
}

export interface Load {
  readonly source: RecordSource;
  readonly plan: ImportPlan;
  readonly flags: RowFlags;
  /** The number of the first row, if the plan numbers them. */
  readonly firstKey: number;
  /** The source of the uuids that the plan generates. */
  readonly seed: string;
  readonly from: Stored;
  /**
   * Reports how many leading rows have been answered by the cluster. `isStored` is false if some of them still wait for
   * their parent rows.
   */
  readonly onSettled: (rows: Stored, isStored: boolean) => void;
}

export const changedSinceInterruption = (): Error =>
  fail(
    'FileChanged',
    'The rows that were already imported differ from those in the file now.',
    'Resume with the same flags, and change only the rejected line or later ones. To start over, omit --resume.',
  );

/** Converts the rows of a file, and writes those after `from`. */
export async function loadRows(
  { source, plan, flags, firstKey, seed, from, onSettled }: Load,
  writer: RowWriter,
): Promise<void> {
  let [records, checksum, length] = [0, 0, 0];
  let rows: JsonRow[] = [];
  let lines: number[] = [];
  const send = async (): Promise<void> => {
    const stored = { records, checksum };
    await writer.write({ rows, lines, onSettled: (isStored) => onSettled(stored, isStored) });
    [rows, lines, length] = [[], [], 0];
  };
  for await (const group of source.read()) {
    for (const record of group) {
      const row = convertRow(record, plan.columns, flags);
      if (plan.numberedKey !== null) row[plan.numberedKey] = firstKey + records;
      for (const name of plan.uuidKeys) row[name] ??= uuidOfRow(seed, name, records);
      const text = JSON.stringify(row);
      checksum = crc32(text, checksum);
      records += 1;
      if (records === from.records && checksum !== from.checksum) throw changedSinceInterruption();
      if (records <= from.records) continue;
      rows.push(row);
      lines.push(record.line);
      length += text.length;
      if (rows.length === commandsPerRequestMax || length >= batchLengthMax) await send();
    }
  }
  if (records < from.records) throw changedSinceInterruption();
  if (rows.length > 0) await send();
  await writer.flush();
}
