import { lstat, readdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { type ConfigKeyName, type ConfigValues, keyDefinitions, keyNames } from '../../config/config-keys.ts';
import type { NodeConfig } from '../../config/config.ts';

/** Files that are listed. The rest are counted. */
const filesMax = 10_000;

/**
 * Matches the files that a node creates. A bug report only counts other files, because their names may be sensitive.
 */
const ownFile =
  /^(unfinished-)?(superblock|lock|machine-name|crashed-(functions|peers)|state-marks|(addresses|peers|provider-keys|scrub)\.json|[a-z]+-\d+\.(wal|ckp|pack))$/;

const isPack = (name: string): boolean => name.startsWith('pack-');

async function describeFile(path: string, name: string): Promise<object[]> {
  // Ignore a file that has vanished, because a running node removes files at any time.
  const stats = await lstat(join(path, name)).catch(() => null);
  if (stats === null) return [];
  const mode = (stats.mode & 0o777).toString(8);
  return [{ name, bytes: stats.size, modified: stats.mtime.toISOString(), mode, owner: stats.uid }];
}

async function describeDirectory(path: string): Promise<object> {
  try {
    const names = (await readdir(path)).sort();
    const own = names.filter((name) => ownFile.test(name));
    // List packs last. Only they can be numerous enough to exceed the limit, and they must not displace the log's
    // files.
    const listed = [...own.filter((name) => !isPack(name)), ...own.filter(isPack)].slice(0, filesMax);
    const files: object[] = [];
    // Stat the files one at a time, so that log writes do not queue behind them in the thread pool.
    for (const name of listed) files.push(...(await describeFile(path, name)));
    const { type, blocks, bavail, bsize } = await statfs(path);
    const fileSystem = { type: `0x${type.toString(16)}`, totalBytes: blocks * bsize, freeBytes: bavail * bsize };
    return { fileSystem, files, otherFiles: names.length - listed.length };
  } catch (error) {
    return { error: (error as NodeJS.ErrnoException).code ?? 'unreadable' };
  }
}

/** A node's configuration and files, for a bug report. It opens none of the files, and the node may be down. */
export async function describeInstallation(config: NodeConfig, dataDir = config.dataDir): Promise<object> {
  return { config: shareableConfig(config), dataDirectory: await describeDirectory(dataDir) };
}

function show<Key extends ConfigKeyName>(key: Key, value: ConfigValues[Key] | undefined): unknown {
  return value === null || value === undefined ? null : keyDefinitions[key].report(value);
}

/** The configuration without secrets, for a bug report. A key that is not set is null. */
const shareableConfig = (config: NodeConfig): Readonly<Record<string, unknown>> =>
  Object.fromEntries(keyNames.map((key) => [key, show(key, config[key])]));
