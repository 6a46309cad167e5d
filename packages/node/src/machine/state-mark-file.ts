import {
  closeSync,
  constants,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  openSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Checksum, Op } from '@kimberlite/base';
import { nodeCrc32 } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
import type { StateMark } from '@kimberlite/vsr';
import { syncDirectory } from '../storage/machine-marker.ts';

// The file of marks. A mark records the state's hash after one op, so that a later replay can be checked. Each takes a
// line of fixed length: CRC, sequence, op, prepare id, state hash, sessions hash, and the versions of the module, zod,
// Node and Kimberlite. Marks are independent, so a lost or torn line only means one check fewer.

export const stateMarksFile = 'state-marks';

/** The length of a line. It divides the size of a disk sector, so that a torn write cannot reach another line. */
const slotBytes = 256;
/** Level n holds every 2^(n+1)th mark, so that the file has all of the newest 16 and ever fewer of the older ones. */
const levels = 16;
const slotsPerLevel = 8;
const fileBytes = levels * slotsPerLevel * slotBytes;
/** The most characters stored of each version string, so that a whole line fits in `slotBytes`. */
const versionLengthMax = 20;

/**
 * The versions of the code on which a state machine's behaviour depends. They serve only to explain a replay mismatch:
 * a changed version alone is no error.
 */
export interface CodeVersions {
  /** A hash of the module's file, without its imports. */
  readonly module: string;
  readonly zod: string;
  readonly node: string;
  readonly kimberlite: string;
}

export interface RecordedMark extends StateMark {
  /** Counts the marks of a directory, from 1. */
  readonly sequence: number;
  readonly code: CodeVersions;
}

const crcOf = (text: string): string => nodeCrc32(Buffer.from(text, 'latin1')).toString(16).padStart(8, '0');

/** A version as the file stores it. */
export const versionField = (text: string): string => text.replace(/[^!-~]/g, '_').slice(0, versionLengthMax) || '?';

function encodeMark({ sequence, op, id, hash, sessions, code }: RecordedMark): string {
  const text = [sequence, op, id, hash, sessions, code.module, code.zod, code.node, code.kimberlite].join(' ');
  return `${`${crcOf(text)} ${text}`.padEnd(slotBytes - 1)}\n`;
}

function decodeMark(line: string): RecordedMark[] {
  const [crc, ...fields] = line.trimEnd().split(' ');
  if (fields.length !== 9 || crc !== crcOf(fields.join(' '))) return [];
  const [sequence, op, id, hash = '', sessions, module = '', zod = '', node = '', kimberlite = ''] = fields;
  const mark = { op: Number(op) as Op, id: id as Checksum, hash, sessions: sessions as Checksum };
  return [{ sequence: Number(sequence), code: { module, zod, node, kimberlite }, ...mark }];
}

function slotOf(sequence: number): number {
  let level = 0;
  while (level < levels - 1 && sequence % 2 ** (level + 1) === 0) level++;
  return level * slotsPerLevel + (Math.floor(sequence / 2 ** (level + 1)) % slotsPerLevel);
}

function readBytes(directory: string): Buffer | null {
  const path = join(directory, stateMarksFile);
  try {
    return readFileSync(path).subarray(0, fileBytes);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    throw new StartError(`${path} cannot be read (${code}); make it readable for this user, or delete it`);
  }
}

/** The intact marks of a directory, oldest first. A node may be writing them. */
export function readStateMarks(directory: string): RecordedMark[] {
  const text = readBytes(directory)?.toString('latin1') ?? '';
  const marks: RecordedMark[] = [];
  for (let at = 0; at < text.length; at += slotBytes) marks.push(...decodeMark(text.slice(at, at + slotBytes)));
  return marks.sort((a, b) => a.sequence - b.sequence);
}

/** Copies the marks, if there are any. The caller syncs the directory. */
export function copyStateMarks(from: string, to: string): void {
  const bytes = readBytes(from);
  if (bytes !== null) writeFileSync(join(to, stateMarksFile), bytes, { flush: true, mode: 0o600 });
}

/** Writes marks in place. A write reaches only the page cache, which outlasts the process; `sync` makes it durable. */
export class StateMarkFile {
  private readonly descriptor: number;

  constructor(directory: string) {
    this.descriptor = openSync(join(directory, stateMarksFile), constants.O_RDWR | constants.O_CREAT, 0o600);
    try {
      // Allocate all slots at once, so that marking continues on a full disk.
      const { size } = fstatSync(this.descriptor);
      if (size >= fileBytes) return;
      writeSync(this.descriptor, Buffer.alloc(fileBytes - size), 0, fileBytes - size, size);
      syncDirectory(directory);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  write(mark: RecordedMark): void {
    writeSync(this.descriptor, encodeMark(mark), slotOf(mark.sequence) * slotBytes, 'latin1');
  }

  /** Erases all marks, and syncs the file before it returns. */
  clear(): void {
    writeSync(this.descriptor, Buffer.alloc(fileBytes), 0, fileBytes, 0);
    fdatasyncSync(this.descriptor);
  }

  sync(): Promise<void> {
    return promisify(fdatasync)(this.descriptor);
  }

  close(): void {
    closeSync(this.descriptor);
  }
}
