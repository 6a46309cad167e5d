import { tmpdir } from 'node:os';
import { clustersBelow } from '@kimberlite/backup';
import { CliFailure } from '@kimberlite/tooling';
import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import { type ArchiveAccess, archiveAccessOf, archiveFiles } from './archive-access.ts';
import { DraftDirectory } from './draft.ts';
import { SpecFile } from './spec-file.ts';
import { specName } from './spec.ts';
import { describeKeyChange, isSameKey, withWorkingKey } from './store-key.ts';

/** The archive that the directory's cluster.yaml names, if any. */
export function ownArchiveOf(directory: ClusterDirectory, env: ArchiveAccess['env']): ArchiveAccess | undefined {
  const backup = directory.has(specName) ? new SpecFile(new DraftDirectory(directory.path)).spec.backup : undefined;
  return backup && archiveAccessOf(directory, backup.to, directory.clusterId, env);
}

/**
 * The variables with which to read that archive: the saved ones, but with the access key of `env` if the bucket accepts
 * only that. It asks the bucket only if `env` has another key.
 */
export async function workingVariablesOf(
  { location, env: saved }: ArchiveAccess,
  env: ArchiveAccess['env'],
  warn: (text: string) => void,
): Promise<ArchiveAccess['env']> {
  if (!env['AWS_ACCESS_KEY_ID'] || isSameKey(saved, env)) return saved;
  const quiet = { keys: null, usesMetadata: false, spoolDir: tmpdir(), warn: () => {} };
  try {
    const { key } = await withWorkingKey(saved, env, (each) => clustersBelow(location, { env: each, ...quiet }));
    if (key !== null) warn(describeKeyChange(saved, key));
    return { ...saved, ...key };
  } catch (error) {
    // The command's own requests report what is wrong with the store.
    if (error instanceof CliFailure) return saved;
    throw error;
  }
}

/**
 * Whether `cluster up` gives the archivers their CA and token. It only tests that files exist, so that a damaged file
 * cannot stop the rotation of a key or the CA.
 */
export const isArchivedByUp = (directory: ClusterDirectory): boolean =>
  directory.has(specName) && directory.has(archiveFiles.store);
