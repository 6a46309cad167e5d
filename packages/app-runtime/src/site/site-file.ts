import type { Stats } from 'node:fs';
import { open, realpath, stat } from 'node:fs/promises';
import { extname, join, sep } from 'node:path';
import { contentType } from 'mime-types';
import { Slots } from '@kimberlite/node-base/slots';

/** File operations that run at once. They share Node's threads and the reserve of descriptors with the log. */
const operations = new Slots(3);

export interface SiteFile {
  /** Its path within the site, in the case that it has on disk. */
  readonly name: string;
  readonly path: string;
  readonly type: string;
  readonly size: number;
  /** Changes whenever the file is written or replaced. */
  readonly version: string;
}

const absentCodes = ['ENOENT', 'ENOTDIR', 'ENAMETOOLONG', 'ELOOP'];
const versionOf = ({ ino, size, mtimeMs }: Stats): string => `${ino} ${size} ${mtimeMs}`;

/** Null unless the name leads to a regular file within the directory, also after following links. */
export async function findFile(directory: string, name: string, isWanted: () => boolean): Promise<SiteFile | null> {
  const release = await operations.take();
  try {
    if (!isWanted()) return null;
    const root = await realpath(directory);
    const path = await realpath(join(root, name));
    const stats = path.startsWith(root + sep) ? await stat(path) : null;
    if (stats?.isFile() !== true) return null;
    const type = contentType(extname(name)) || 'application/octet-stream';
    const stored = path.slice(root.length + 1).replaceAll(sep, '/');
    return {
      name: stored.toUpperCase() === name.toUpperCase() ? stored : name,
      path,
      type,
      size: stats.size,
      version: versionOf(stats),
    };
  } catch (error) {
    if (absentCodes.includes(String((error as NodeJS.ErrnoException).code))) return null;
    throw error;
  } finally {
    release();
  }
}

/** Opens the file for each part, so that a slow download holds no descriptor. Rejects if the file has changed. */
export async function readPart({ path, version }: SiteFile, start: number, end: number): Promise<Buffer> {
  const release = await operations.take();
  try {
    const handle = await open(path);
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafeSlow(end - start), 0, end - start, start);
      if (bytesRead === buffer.length && versionOf(await handle.stat()) === version) return buffer;
      throw new Error(`${path} changed while it was being served`);
    } finally {
      await handle.close();
    }
  } finally {
    release();
  }
}
