import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { err, manifestBytes, ok, type Result } from '@kimberlite/base';
import { z } from '@kimberlite/machine';
import { backupProtocol, decodeTextFile, nodeHasher } from '@kimberlite/node';
import { type CliFailure, fail, writeAtomically } from '@kimberlite/tooling';

// The catalog lists an archive's files, and its checksums cover every other byte. docs/internals/archive.md gives the
// design.
//   archive.json, archive.copy.json   two copies of the catalog
//   base-OP.bin                       the checkpoint of that op: its manifest, and then its parts
//   pack-ID.bin                       the segments of one or more bases
//   log-OP.bin                        committed prepares from that op on, as they were sent, without padding

/**
 * The catalog's format numbers. It is written as `flat`, which earlier releases can read, unless one of its bases has
 * segments.
 */
const formats = { flat: 1, segmented: 3 } as const;
/** Two copies, because every restore needs the catalog. The first is read unless it is damaged. */
export const catalogFiles = ['archive.json', 'archive.copy.json'] as const;
/** Marks a new archive as unfinished. It is written before the first data file, and removed once the catalog exists. */
export const unfinishedMarker = 'unfinished-backup';

const { opMark, checkpointName, origin, firstOp } = backupProtocol;
const count = z.number().int().nonnegative();
const state = z.object({ op: count, position: count, stateHash: z.string() });

/** A file of segments. Branches and leaves go into separate packs, because branches are replaced sooner. */
const pack = z.object({ id: z.string().regex(/^[\da-f]{16}$/), holds: z.enum(['branches', 'leaves']), bytes: count });
const segments = z.object({
  root: checkpointName.shape.checksum,
  /** The size of the records under the root. */
  bytes: count,
  /** The packs that hold this base's segments. Other bases may list the same packs. */
  packs: z.array(pack),
  /**
   * An id that changes whenever the cluster erases data. If it differs from the previous base's, this base reuses only
   * the packs that it needs in full, because the other packs may hold erased data.
   */
  erasureId: z.string(),
  /** Identifies the keys with which a store's copies of the packs were encrypted. */
  keysId: z.string().nullable(),
});
/** A verified state to replay from. The base of op 0 has no checkpoint. */
const base = opMark.extend({
  ...state.shape,
  checkpoint: checkpointName.nullable(),
  segments: segments.optional(),
  verifiedAtMs: count,
});
/**
 * A log file, whose first `bytes` bytes are durable and hold the ops after `after` up to `end`. `state` is the last
 * position and state hash that the cluster reported for one of these ops.
 */
export const logFileSchema = z.object({ after: opMark, end: opMark, bytes: count, state: state.nullable() });
/**
 * A run of consecutive ops; ops are missing between one range and the next. `completeTo` is a time, in microseconds, at
 * which the cluster had committed nothing beyond the range's last op.
 */
const range = z.object({ bases: z.array(base), logs: z.array(logFileSchema).min(1), completeTo: count });
const problems = z.array(z.object({ file: z.string(), offset: count, message: z.string() }));
const verification = z.object({
  everyMs: count,
  scheduledAtMs: count,
  /** The last pass that has ended. */
  last: z.object({ atMs: count, problems }).nullable(),
  /** The pass under way. It has yet to check the bases before `beforeOp`, or every base if that is null. */
  pass: z.object({ beforeOp: count.nullable(), problems, followsRepair: z.boolean() }).nullable(),
});
export const catalogSchema = z.object({
  /** Names the archive to the nodes. The first archiver of release 0.6.0 or later sets it. */
  id: backupProtocol.archiveName.shape.id.optional(),
  origin,
  firstOp,
  /**
   * True once a node with this cluster id has sent a log that does not continue the archive's hash chain. It is cleared
   * when a node continues the chain again.
   */
  hasMetOtherLog: z.boolean(),
  /** The last verification of a base failed, or a scheduled one has found damage since. */
  isUnverified: z.boolean(),
  /** Set by `--verify-every`. Earlier releases ignore it. */
  verification: verification.optional(),
  retainMs: count.nullable(),
  ranges: z.array(range).min(1),
});
/** `checksum` is the first 128 bits of the SHA-256 of `catalog` as compact JSON. */
const envelope = z.object({ format: count, checksum: z.string(), catalog: z.unknown() });

export type State = z.infer<typeof state>;
export type Pack = z.infer<typeof pack>;
export type BaseSegments = z.infer<typeof segments>;
export type ArchivedBase = z.infer<typeof base>;
export type LogFile = z.infer<typeof logFileSchema>;
export type Range = z.infer<typeof range>;
export type Verification = z.infer<typeof verification>;
export type Catalog = z.infer<typeof catalogSchema>;

const padded = (op: number): string => String(op).padStart(16, '0');
export const baseFileName = ({ op }: { readonly op: number }): string => `base-${padded(op)}.bin`;
export const logFileName = ({ after }: Pick<LogFile, 'after'>): string => `log-${padded(after.op + 1)}.bin`;
export const packFileName = ({ id }: Pack): string => `pack-${id}.bin`;
/** Whether the archive may delete a file of this name. */
export const isDataFile = (name: string): boolean =>
  /^((base|log)-\d{16}\.bin|pack-[\da-f]{16}\.bin|unfinished-(base|log|catalog|cipher|scratch-[\da-f]{16}))$/.test(
    name,
  );

export const lastRange = ({ ranges }: Catalog): Range => ranges.at(-1) as Range;
export const firstLog = ({ logs }: Range): LogFile => logs[0] as LogFile;
export const lastLog = ({ logs }: Range): LogFile => logs.at(-1) as LogFile;
export const hasBase = ({ bases }: Range): boolean => bases.length > 0;
export const basesOf = ({ ranges }: Catalog): ArchivedBase[] => ranges.flatMap(({ bases }) => bases);
export const hasSegments = (catalog: Catalog): boolean => basesOf(catalog).some((each) => each.segments !== undefined);

/** The fields of a base's catalog entry that are needed to find its files. */
export type BaseFiles = Pick<ArchivedBase, 'op' | 'checkpoint' | 'segments'>;

/** The size of each file that the bases need, by its name. */
export function filesOfBases(bases: readonly BaseFiles[]): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const each of bases) {
    const contentBytes = each.checkpoint?.contentBytes;
    if (contentBytes !== undefined) sizes.set(baseFileName(each), manifestBytes(contentBytes) + contentBytes);
    for (const file of each.segments?.packs ?? []) sizes.set(packFileName(file), file.bytes);
  }
  return sizes;
}

export const hasCatalog = (path: string): boolean => catalogFiles.some((name) => existsSync(join(path, name)));
/**
 * Whether the directory holds an archive. An unfinished archive counts too, so that opening it reports the
 * interruption.
 */
export const isArchive = (path: string): boolean => hasCatalog(path) || existsSync(join(path, unfinishedMarker));

const checksumOf = (content: unknown): string => nodeHasher(Buffer.from(JSON.stringify(content) ?? ''));

export const encodeEnvelope = (version: number, content: unknown): string =>
  `${JSON.stringify({ format: version, checksum: checksumOf(content), catalog: content })}\n`;

interface EnvelopeError {
  readonly code: 'damaged' | 'other-format';
  /** The problem, worded to follow the file's name in a sentence. */
  readonly text: string;
}

export function decodeEnvelope<T>(
  bytes: Uint8Array,
  versions: readonly number[],
  schema: z.ZodType<T>,
): Result<T, EnvelopeError> {
  let parsed: z.infer<typeof envelope>;
  try {
    parsed = envelope.parse(JSON.parse(decodeTextFile(bytes)));
  } catch {
    return err({ code: 'damaged', text: 'is not a catalog' });
  }
  if (!versions.includes(parsed.format))
    return err({ code: 'other-format', text: `has format ${parsed.format}, which needs another release` });
  const content = schema.safeParse(parsed.catalog).data;
  return content !== undefined && checksumOf(parsed.catalog) === parsed.checksum
    ? ok(content)
    : err({ code: 'damaged', text: 'does not match its checksum' });
}

function readCopy(file: string): Result<Catalog, string> {
  try {
    const decoded = decodeEnvelope(readFileSync(file), Object.values(formats), catalogSchema);
    return decoded.ok ? decoded : err(decoded.error.text);
  } catch (error) {
    return err(`cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}

export const backupIncomplete = (location: string): CliFailure =>
  fail('BackupIncomplete', `${location} is a backup that has not finished.`, 'Wait for it, or take it again.');

export interface ReadCatalog {
  readonly catalog: Catalog;
  /** The copies that exist and cannot be used. */
  readonly damaged: readonly { readonly file: string; readonly message: string }[];
}

export function readCatalog(path: string): ReadCatalog {
  if (!hasCatalog(path)) throw backupIncomplete(path);
  const copies = catalogFiles
    .filter((file) => existsSync(join(path, file)))
    .map((file) => ({ file, read: readCopy(join(path, file)) }));
  const damaged = copies.flatMap(({ file, read }) => (read.ok ? [] : { file, message: `it ${read.error}` }));
  for (const { read } of copies) if (read.ok) return { catalog: read.value, damaged };
  const reasons = damaged.map(({ file, message }) => `${file}: ${message}`).join('; ');
  throw fail('BackupDamaged', `The catalog of ${path} cannot be used. ${reasons}.`, 'Use another backup.');
}

/** Replaces both copies, each atomically. Durable when it returns. */
export function writeCatalog(path: string, content: Catalog): void {
  const text = encodeEnvelope(hasSegments(content) ? formats.segmented : formats.flat, content);
  const [first, second] = catalogFiles;
  const temporary = join(path, 'unfinished-catalog');
  const replace = (name: string): void =>
    writeAtomically(join(path, name), text, { sync: 'file-and-directory', mode: 0o600, temporary });
  try {
    replace(second);
    replace(first);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC' || !readCopy(join(path, first)).ok) throw error;
    // The disk is full, so delete the second copy to make space. Pruning cannot free any until the catalog has been
    // written.
    rmSync(join(path, second), { force: true });
    replace(first);
    replace(second);
  }
}
