import { type CommandInput, type Database, KimberliteError } from '@kimberlite/client';
import { releaseRowsPerCommand, type StoreRelease } from '@kimberlite/kernel';
import { decodeHead, encodeJson, type Head, type PackedRelease, readManifest } from '@kimberlite/node';
import { askWhole, fail } from '@kimberlite/tooling';

const table = { tenantId: 0, table: '$releases' } as const;
/**
 * The most bytes of a release that one command uploads. The commands are sent one at a time, so that they do not crowd
 * out the application's writes.
 */
const commandBytes = 262_144;

const overtaken = (): Error =>
  fail(
    'DeployConflict',
    'Another deploy has started meanwhile, and has taken over.',
    'Let it finish, then deploy again.',
  );

/**
 * One deploy's access to the system table `$releases`. Its writes fail once another deploy has changed the head, the
 * row that says which release is in force.
 */
export class ReleaseStore {
  head: Head = decodeHead(undefined);
  /** The position of this deploy's last write. */
  position = 0;
  private headVersion = 0;
  private readonly client: Database;

  constructor(client: Database) {
    this.client = client;
  }

  async readHead(): Promise<Head> {
    const { rows } = await this.client.query({ where: { name: 'head' }, select: ['data', '$version'], ...table });
    this.headVersion = Number(rows[0]?.['$version'] ?? 0);
    return (this.head = decodeHead(rows[0]?.['data'] as Uint8Array | undefined));
  }

  async writeHead(head: Head): Promise<void> {
    await this.write([{ name: 'head', data: encodeJson(head) }]);
    [this.head, this.headVersion] = [head, this.position];
  }

  readonly readChunk = async (name: string): Promise<Uint8Array> => {
    const [row] = (await this.client.query({ where: { name }, ...table })).rows;
    if (row === undefined) throw overtaken();
    return row['data'] as Uint8Array;
  };

  /** Rejects if another deploy has taken over. */
  confirm(): Promise<void> {
    return this.write([]);
  }

  /** Uploads the release's chunks that the cluster lacks, and returns their total size in bytes. */
  async upload({ chunks }: PackedRelease): Promise<number> {
    const stored = await this.collect(chunks.keys());
    const missing = [...chunks].flatMap(([name, data]) => (stored.has(name) ? [] : { name, data }));
    let [from, sentBytes, bytes] = [0, 0, 0];
    for (const [i, { data }] of missing.entries()) {
      bytes += data.length;
      if (bytes - sentBytes < commandBytes && i + 1 - from < releaseRowsPerCommand && i + 1 < missing.length) continue;
      await this.write(missing.slice(from, i + 1));
      [from, sentBytes] = [i + 1, bytes];
    }
    return bytes;
  }

  /** Removes the chunks that neither `wanted` nor a kept release names. Returns the names that were stored. */
  async collect(wanted: Iterable<string> = []): Promise<ReadonlySet<string>> {
    const needed = new Set(wanted).add('head');
    const read = (name: string): Promise<Uint8Array> => {
      needed.add(name);
      return this.readChunk(name);
    };
    for (const id of this.head.kept)
      for (const { chunks } of (await readManifest(id, read)).files) for (const name of chunks) needed.add(name);
    const names = (await askWhole(this.client, { select: ['name'], ...table })).rows.map((row) => String(row['name']));
    const unused = names.filter((name) => !needed.has(name));
    while (unused.length > 0) await this.write([], unused.splice(-releaseRowsPerCommand));
    return new Set(names);
  }

  private async write(put: StoreRelease['put'], remove: StoreRelease['remove'] = []): Promise<void> {
    const command: StoreRelease = { type: 'StoreRelease', ifHead: this.headVersion, put, remove };
    try {
      // The cast is needed because adding StoreRelease to the public union of commands would break released programs.
      this.position = (await this.client.exec(command as unknown as CommandInput)).position;
    } catch (error) {
      throw error instanceof KimberliteError && error.code === 'PreconditionFailed' ? overtaken() : error;
    }
  }
}
