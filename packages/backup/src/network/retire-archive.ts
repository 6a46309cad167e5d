import type { backupProtocol } from '@kimberlite/node';
import { type Endpoints, fail, isAccessCode } from '@kimberlite/tooling';
import { requestArchives, SourceError } from './node-requests.ts';
import { Sources } from './sources.ts';

/** Asks every node. Returns the archives that any of them knows, and a line for each member that has not answered. */
async function askAll(sources: Sources, retire?: string) {
  const known = new Map<string, backupProtocol.ArchiveName>();
  const problems = sources.unreachable.map((replica) => `replica ${replica} does not answer`);
  const asked = sources.nodes.map(async (node) => {
    try {
      for (const archive of await requestArchives(node, retire)) known.set(archive.id, archive);
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      const problem = `replica ${node.replica}: ${error.message}`;
      if (isAccessCode(error.code)) throw fail(error.code, `${problem}.`, 'Use an admin token for all tenants.');
      // A node of an earlier release holds no log for archives, so it has nothing to retire.
      if (error.code !== 'OldRelease') problems.push(problem);
    }
  });
  await Promise.all(asked);
  return { known: [...known.values()], problems };
}

/** Makes the nodes forget the archive that has this id or this location. Its own files are not touched. */
export async function retireArchive(
  endpoints: Endpoints,
  wanted: backupProtocol.ArchiveName,
): Promise<backupProtocol.ArchiveName> {
  const sources = new Sources({ endpoints, archived: () => null, onStuck: () => {} });
  await sources.connect();
  const before = await askAll(sources);
  const [archive, another] = before.known.filter(
    ({ id, location }) => id === wanted.id || location === wanted.location,
  );
  if (archive === undefined || another !== undefined) {
    const problem = `The nodes know ${archive === undefined ? 'no archive' : 'several archives'} as ${wanted.id}.`;
    const choices = before.known.map(({ id, location }) => `${id} (${location})`).join(', ');
    const fix =
      choices === '' ? 'Those that answered hold no log for any archive.' : `Give one of these ids: ${choices}.`;
    throw fail('NoSuchArchive', [problem, ...before.problems].join('\n'), fix);
  }
  const { problems } = await askAll(sources, archive.id);
  if (problems.length === 0) return archive;
  const problem = `Only some nodes have retired ${archive.location}:\n${problems.join('\n')}`;
  throw fail('Unavailable', problem, 'Run this again when the others answer.');
}
