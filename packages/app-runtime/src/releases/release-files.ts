import { link, mkdir, readdir, realpath, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { linkKey, type ModuleTexts } from '../modules/load-module.ts';
import { isReadByPackages } from '../modules/package-bundle.ts';
import type { SiteDirectory } from '../site/site.ts';
import { type Manifest, type ReadChunk, readManifest, shortId } from './release-format.ts';

/** A release on disk. */
export interface Unpacked {
  readonly directory: string;
  readonly manifest: Manifest;
  readonly site: SiteDirectory;
  /** The chunks of each file that has been written, by its path. */
  readonly written: Map<string, string>;
}

/** The arguments of `loadFunctions`. */
export function moduleOf({ directory, manifest }: Unpacked): { readonly path: string; readonly texts: ModuleTexts } {
  const at = (path: string): string => join(directory, 'code', path);
  const links = manifest.imports.map(
    ({ importer, kind, specifier, file, member }) =>
      [linkKey(at(importer), kind, specifier), { file: at(file), source: '', member }] as const,
  );
  return { path: at(manifest.entry), texts: new Map(links) };
}

/**
 * Unpacks releases into a directory. The files are not synced, so a process trusts only those that it has written. It
 * does one operation at a time, which leaves the thread pool to the log. Calls must not overlap.
 */
export class ReleaseFiles {
  private readonly root: string;
  private readonly read: ReadChunk;
  private readonly unpacked = new Map<string, Unpacked>();

  constructor(root: string, read: ReadChunk) {
    this.root = root;
    this.read = read;
  }

  /** Leaves out the releases that are not unpacked. */
  sitesOf(ids: readonly string[]): readonly SiteDirectory[] {
    return ids.flatMap((id) => this.unpacked.get(id)?.site ?? []);
  }

  withProjectPaths(text: string): string {
    return [...this.unpacked.values()].reduce(
      (rest, { directory }) => rest.replaceAll(join(directory, 'code/'), ''),
      text,
    );
  }

  /**
   * Writes a release's files to disk, except those that are already there.
   * @param newer The ids of releases whose files take precedence over this one's. Paths that they have already written
   * are skipped, which shortens a node's start.
   */
  async unpack(id: string, newer: readonly string[] = []): Promise<Unpacked> {
    const release = this.unpacked.get(id) ?? (await this.begin(id));
    const covering = [release, ...newer.flatMap((each) => this.unpacked.get(each) ?? [])];
    const missing = release.manifest.files.filter(({ path }) => !covering.some(({ written }) => written.has(path)));
    try {
      if (missing.length > 0) await this.write(release, missing);
    } catch (error) {
      // Remove the partly written release: if the disk is full, the log needs the space.
      this.unpacked.delete(id);
      await remove(release.directory);
      throw error;
    }
    this.unpacked.set(id, release);
    return release;
  }

  private async begin(id: string): Promise<Unpacked> {
    const manifest = await readManifest(id, this.read);
    await mkdir(this.root, { recursive: true });
    // The loader names files by their real paths.
    const directory = join(await realpath(this.root), shortId(id));
    // Remove all releases that an earlier process has unpacked. They share identical files through hard links, so
    // removing only some might free no space.
    await this.removeOthers([...this.unpacked.keys()]);
    const names = new Set(
      manifest.files.flatMap(({ path }) => (path.startsWith('site/') ? path.slice('site/'.length) : [])),
    );
    return { directory, manifest, site: { path: join(directory, 'site'), names }, written: new Map() };
  }

  private async write({ directory, written }: Unpacked, files: Manifest['files']): Promise<void> {
    const equal = new Map<string, string>();
    for (const other of this.unpacked.values())
      for (const [path, chunks] of other.written) equal.set(chunks, `${other.directory}/${path}`);
    for (const folder of new Set(files.map(({ path }) => dirname(path))))
      await mkdir(join(directory, folder), { recursive: true });
    for (const { path, chunks } of files) {
      const [target, same] = [join(directory, path), equal.get(chunks.join())];
      const write = (): Promise<void> => writeFile(target, this.contents(chunks), { flag: 'wx' });
      await (same === undefined ? write() : link(same, target).catch(write));
      written.set(path, chunks.join());
    }
  }

  async removeOthers(kept: readonly string[]): Promise<void> {
    const ids = [
      ...kept,
      ...[...this.unpacked].flatMap(([id, { directory }]) => (isReadByPackages(directory) ? id : [])),
    ];
    for (const id of this.unpacked.keys()) if (!ids.includes(id)) this.unpacked.delete(id);
    for (const name of await readdir(this.root).catch(() => []))
      if (/^[0-9a-f]{12}$/.test(name) && !ids.map(shortId).includes(name)) await remove(join(this.root, name));
  }

  private async *contents(chunks: readonly string[]): AsyncGenerator<Uint8Array> {
    for (const name of chunks) yield await this.read(name);
  }
}

/** Removes a directory piece by piece, because a recursive `rm` alone would queue the removal of every file at once. */
async function remove(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true }).catch(() => [])) {
    const path = join(directory, entry.name);
    await (entry.isDirectory() ? remove(path) : rm(path, { force: true }));
  }
  await rm(directory, { recursive: true, force: true });
}
