import type { ClusterDirectory } from '../directory/cluster-directory.ts';
import { type ArchiveAccess, archiveAccessOf, archiveFiles } from './archive-access.ts';
import { DraftDirectory } from './draft.ts';
import { SpecFile } from './spec-file.ts';
import { specName } from './spec.ts';

/** The archive that the directory's cluster.yaml names, if any. */
export function ownArchiveOf(directory: ClusterDirectory, env: ArchiveAccess['env']): ArchiveAccess | undefined {
  const backup = directory.has(specName) ? new SpecFile(new DraftDirectory(directory.path)).spec.backup : undefined;
  return backup && archiveAccessOf(directory, backup.to, directory.clusterId, env);
}

/**
 * Whether `cluster up` gives the archivers their CA and token. It only tests that files exist, so that a damaged file
 * cannot stop the rotation of a key or the CA.
 */
export const isArchivedByUp = (directory: ClusterDirectory): boolean =>
  directory.has(specName) && directory.has(archiveFiles.store);
