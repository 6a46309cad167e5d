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
 * Whether `cluster up` gives the archivers their CA and token. It parses nothing, so that no damaged file stops a
 * rotation.
 */
export const isArchivedByUp = (directory: ClusterDirectory): boolean =>
  directory.has(specName) && directory.has(archiveFiles.store);
