import { isInForce } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { type Head, outlives, readManifest, type Withdrawal } from '@kimberlite/node';
import { type Endpoints, fail, statusOf } from '@kimberlite/tooling';
import { awaitLoaded } from './ask-nodes.ts';
import type { NodeEditions } from './edition-warnings.ts';
import { ReleaseStore } from './release-store.ts';

// Nodes keep serving static files that only earlier releases have. This module lists those files, and withdraws them,
// which stops the nodes from serving them.

/** The most paths to list. More would push the command's other lines off the screen. */
const pathsShownMax = 20;

export const pathLines = (paths: readonly string[]): string[] => [
  ...paths.slice(0, pathsShownMax).map((path) => `  ${path}`),
  ...(paths.length > pathsShownMax ? [`  and ${paths.length - pathsShownMax} more; --json lists them all`] : []),
];

async function namesOf(store: ReleaseStore, id: string): Promise<string[]> {
  const { files } = await readManifest(id, store.readChunk);
  return files.flatMap(({ path }) => (path.startsWith('site/') ? path.slice('site/'.length) : []));
}

/** The URL paths that this withdrawal would stop serving, without those that are already withdrawn. */
async function pathsToWithdraw(store: ReleaseStore, head: Head, withdrawal: Withdrawal): Promise<string[]> {
  const [inForce, ...others] = head.kept;
  const names = new Set<string>();
  for (const id of others)
    for (const name of await namesOf(store, id))
      if (outlives(name, head.withdrawn?.[id]) && !outlives(name, withdrawal)) names.add(name);
  if (inForce !== undefined && names.size > 0) for (const name of await namesOf(store, inForce)) names.delete(name);
  return [...names].sort().map((name) => `/${name}`);
}

/**
 * Warns of files that the next release lacks, but that the nodes will keep serving from other releases, and returns
 * their paths. Files with a content hash in their name are not reported.
 */
export async function reportStillPublic(
  store: ReleaseStore,
  next: Head,
  editions: NodeEditions,
  report: (text: string) => void,
): Promise<string[]> {
  if (store.head.kept.slice(1).some((id) => id === next.kept[0] && store.head.withdrawn?.[id] !== undefined))
    report('warning: files of this release were withdrawn. It serves them again once it is in force.');
  // No warning is needed if the module has an edition, because every edition withdraws these files.
  if ([...editions.values()].every((edition) => typeof edition === 'string')) return [];
  const paths = await pathsToWithdraw(store, next, 'unhashed');
  if (paths.length === 0) return [];
  report('warning: these files of other releases stay public, until you run `kimberlite deploy --withdraw unhashed`:');
  for (const text of pathLines(paths)) report(text);
  return paths;
}

/**
 * The records of withdrawn files to carry into a new head row. Only those of kept, earlier releases remain, because the
 * release in force, `kept[0]`, serves all of its files.
 */
export function withdrawalsFor({ withdrawn = {} }: Head, kept: readonly string[]): Pick<Head, 'withdrawn'> {
  const entries = Object.entries(withdrawn).filter(([id]) => kept.indexOf(id) > 0);
  return entries.length === 0 ? {} : { withdrawn: Object.fromEntries(entries) };
}

const canWithdraw = async (endpoints: Endpoints): Promise<boolean> =>
  (await statusOf(endpoints)).replicas.some((row) => row.reachable && isInForce('withdrawn-files', row.versionInForce));

/**
 * The head row with which a dry run has the nodes try release `id`. Where the nodes support it, a new release's files
 * are marked as withdrawn, so that the dry run does not publish them.
 */
export async function headOfDryRun(endpoints: Endpoints, head: Head, id: string): Promise<Head> {
  const hides = !head.kept.includes(id) && (await canWithdraw(endpoints));
  return { ...head, pending: id, ...(hides && { withdrawn: { ...head.withdrawn, [id]: 'all' } }) };
}

/**
 * Stops serving files of the releases that are not in force, and returns their paths. The releases stay intact for a
 * rollback.
 */
export async function withdrawFiles(
  client: Database,
  endpoints: Endpoints,
  withdrawal: Withdrawal,
  isDryRun: boolean,
): Promise<string[]> {
  const store = new ReleaseStore(client);
  const head = await store.readHead();
  const [inForce, ...others] = head.kept;
  const paths = await pathsToWithdraw(store, head, withdrawal);
  if (inForce === undefined || isDryRun) return paths;
  if (!(await canWithdraw(endpoints))) {
    const fix = 'Upgrade every node and remove any hold, or deploy empty files under the same names.';
    throw fail('ReleaseFailed', '--withdraw needs protocol version 6, which is not in force.', fix);
  }
  const entries = others.map((id) => [id, head.withdrawn?.[id] === 'all' ? 'all' : withdrawal] as const);
  // This write makes a running deploy fail, as any change to the head row of `$releases` does.
  await store.writeHead({ ...head, pending: null, withdrawn: Object.fromEntries(entries) });
  await store.confirm();
  await awaitLoaded(endpoints, inForce, store.position);
  return paths;
}
