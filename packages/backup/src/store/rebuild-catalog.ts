import { ArchiveDamage, type ArchiveFiles, readPrepares } from '../archive/archive-files.ts';
import { markOf, timeText } from '../archive/archive.ts';
import { lastLog, lastRange, type LogFile, logFileName } from '../archive/catalog.ts';
import {
  failedWith,
  joined,
  type ObjectName,
  type ObjectStore,
  parseObjectName,
  UnreadableObject,
} from '../objects/object-store.ts';
import {
  type Files,
  type Head,
  type Index,
  joinCatalog,
  type Piece,
  readIndex,
  readIntactHead,
  readStored,
  type Stored,
} from './stored-catalog.ts';

// Rebuilds a store's lost or damaged catalog object. That object only says which index is current and which pieces the
// last log file has. Both can be derived from the objects' names and the log's hash chain.

/**
 * A rebuilt catalog skips this many generations. Its generation must exceed every earlier writer's, and the objects'
 * names do not reveal a writer that uploaded nothing.
 */
const generationsSkipped = 1000;

export interface FoundStored extends Stored {
  /**
   * Set if the catalog was rebuilt. `damage` says what was wrong with the stored catalog, or is null if that catalog
   * was missing.
   */
  readonly rebuilt?: { readonly warning: string; readonly damage: string | null };
}

/** A backup's contents as rebuilt from its objects. `reach` describes them in the warning to the operator. */
type Contents = Pick<Stored, 'catalog' | 'files'> & { readonly content: Head['content']; readonly reach: string };

/** The objects that any backup has written to the store. */
export async function listObjects(store: ObjectStore, signal: AbortSignal): Promise<readonly ObjectName[]> {
  const objects: ObjectName[] = [];
  for await (const name of store.list(signal)) objects.push(...[parseObjectName(name) ?? []].flat());
  return objects;
}

const unlessUnreadable = (error: unknown): null => {
  if (error instanceof UnreadableObject || error instanceof ArchiveDamage) return null;
  throw error;
};

/**
 * Finds the newest readable index object. There can be several, because a writer that is killed or displaced leaves
 * earlier ones behind.
 */
async function newestIndex(store: ObjectStore, objects: readonly ObjectName[], signal: AbortSignal) {
  const names = new Set(objects.map(({ name }) => name));
  const found: (Index & { readonly name: string; readonly rank: readonly number[] })[] = [];
  for (const { name, generation } of objects
    .filter(({ label }) => label === 'index')
    .sort((a, b) => b.generation - a.generation)) {
    if (generation < (found[0]?.rank[0] ?? 0)) break;
    const index = await readIndex(store, name, signal).catch(unlessUnreadable);
    if (index === null) continue;
    const isComplete = Object.values(index.files).every((pieces) => pieces.every(({ object }) => names.has(object)));
    const bases = index.catalog.ranges.flatMap((range) => range.bases);
    const progress = [lastLog(lastRange(index.catalog)).after.op, bases.at(-1)?.op ?? 0, bases[0]?.op ?? 0];
    found.push({ name, rank: [generation, Number(isComplete), ...progress], ...index });
  }
  return found.sort((a, b) => b.rank.map((each, i) => each - (a.rank[i] ?? 0)).find((by) => by !== 0) ?? 0)[0];
}

/** The entry of a log file after a further piece. Null unless the piece is intact and continues the hash chain. */
async function extended(log: LogFile, bytes: Uint8Array): Promise<LogFile | null> {
  const piece: ArchiveFiles = {
    async *read() {
      yield bytes;
    },
    size: async () => bytes.length,
  };
  let { end } = log;
  for await (const { prepare } of readPrepares(piece, log, 0, bytes.length)) {
    if (prepare.header.parent !== end.id) return null;
    end = markOf(prepare.header);
  }
  return { ...log, end, bytes: log.bytes + bytes.length };
}

/** Finds the longest run of pieces of a log file. Pieces overlap where a merge or a takeover has left some behind. */
async function findTail(store: ObjectStore, empty: LogFile, objects: readonly ObjectName[], signal: AbortSignal) {
  const prefix = `${logFileName(empty)}.`;
  const candidates = objects
    .filter(({ label }) => label.startsWith(prefix))
    .map(({ name, label }) => ({ name, offset: Number(label.slice(prefix.length)) }))
    .sort((a, b) => a.offset - b.offset);
  let longest: { readonly log: LogFile; readonly pieces: Piece[] } = { log: empty, pieces: [] };
  const runsByEnd = new Map([[0, longest]]);
  for (const { name, offset } of candidates) {
    const before = runsByEnd.get(offset);
    const bytes = before && (await joined(store.read(name, signal)).catch(unlessUnreadable));
    const log = before && bytes && (await extended(before.log, bytes).catch(unlessUnreadable));
    // Keep the first sequence of pieces that reaches an offset. It has the merged piece, which a writer that is still
    // running would keep too.
    if (!before || !log || runsByEnd.has(log.bytes)) continue;
    const run = { log, pieces: [...before.pieces, { object: name, bytes: log.bytes - offset, level: 0 }] };
    runsByEnd.set(log.bytes, run);
    if (log.bytes > longest.log.bytes) longest = run;
  }
  return { ...longest, isBroken: candidates.some(({ offset }) => offset >= longest.log.bytes) };
}

async function rebuildArchive(
  store: ObjectStore,
  objects: readonly ObjectName[],
  signal: AbortSignal,
): Promise<Contents | null> {
  const index = await newestIndex(store, objects, signal);
  if (index === undefined) return null;
  const { log, pieces, isBroken } = await findTail(store, lastLog(lastRange(index.catalog)), objects, signal);
  const tail = { log, completeTo: 0, pieces };
  const broken = isBroken ? ', and later pieces of the log cannot be used, because one is missing or damaged' : '';
  return {
    content: { type: 'archive', index: index.name, tail },
    ...joinCatalog(index, tail),
    reach: `They reach to op ${log.end.op} (${timeText(log.end.timestamp)})${broken}. An archiver stores the catalog again.`,
  };
}

/**
 * Rebuilds the file list of a stored copy of a data directory. It uses the latest writer that stored a superblock: that
 * file is uploaded last, so that writer's copy is complete.
 */
async function rebuildCopy(
  store: ObjectStore,
  objects: readonly ObjectName[],
  signal: AbortSignal,
): Promise<Contents | null> {
  const generation = Math.max(
    ...objects.filter(({ label }) => label === 'superblock.gz').map((each) => each.generation),
  );
  const files: Files = {};
  for (const { name, label } of objects.filter(
    (each) => each.generation === generation && each.label.endsWith('.gz'),
  )) {
    let bytes = 0;
    try {
      for await (const chunk of store.read(name, signal)) bytes += chunk.length;
    } catch (error) {
      return unlessUnreadable(error);
    }
    files[label.slice(0, -'.gz'.length)] = [{ object: name, bytes, level: 0 }];
  }
  const reach = 'They are a copy of a data directory.';
  return 'superblock' in files ? { content: { type: 'directory', files }, catalog: null, files, reach } : null;
}

/**
 * Caches each store's rebuilt catalog, because a command opens its backup several times, and a rebuild downloads up to
 * a whole log file.
 */
const rebuilds = new WeakMap<ObjectStore, { readonly listing: string; readonly contents: Contents | null }>();

/** Rebuilds the catalog from the store's objects. Returns null unless they all belong to one complete backup. */
export async function rebuildStored(
  store: ObjectStore,
  signal: AbortSignal,
  damage: string | null = null,
): Promise<FoundStored | null> {
  const objects = await listObjects(store, signal);
  const sample = objects.find(({ label }) => label === 'index' || label === 'superblock.gz');
  if (sample === undefined || objects.some(({ id }) => id !== sample.id)) return null;
  const listing = objects.map(({ name }) => name).join();
  if (rebuilds.get(store)?.listing !== listing) {
    await store.expectSameKind?.(sample.name, signal).catch(unlessUnreadable);
    const contents = (await rebuildArchive(store, objects, signal)) ?? (await rebuildCopy(store, objects, signal));
    rebuilds.set(store, { listing, contents });
  }
  const contents = structuredClone(rebuilds.get(store)?.contents);
  if (!contents) return null;
  const { content, catalog, files, reach } = contents;
  const generation = objects.reduce((highest, each) => Math.max(highest, each.generation), 0) + generationsSkipped;
  const head = { id: sample.id, generation, writer: '', spool: '', sequence: 0, activeAtMs: null, content };
  const warning = `The catalog of ${store.location} is ${damage === null ? 'missing' : 'damaged'}, and was rebuilt from the other objects. ${reach}`;
  return { head, catalog, files, rebuilt: { warning, damage } };
}

/** Like `readStored`, but rebuilds a catalog that is missing or damaged. It writes nothing. */
export async function findStored(store: ObjectStore, signal: AbortSignal): Promise<FoundStored | null> {
  try {
    const stored = await readStored(store, signal);
    if (stored !== null) return stored;
  } catch (error) {
    if (!failedWith(error, 'BackupDamaged')) throw error;
    const cause: unknown = await readIntactHead(store, signal).catch((each) => each);
    const rebuilt = cause instanceof UnreadableObject ? await rebuildStored(store, signal, cause.code) : null;
    if (rebuilt === null) throw error;
    return rebuilt;
  }
  return rebuildStored(store, signal);
}
