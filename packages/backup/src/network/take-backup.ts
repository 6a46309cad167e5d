import type { LoadedMachine } from '@kimberlite/node';
import { type Endpoints, fail } from '@kimberlite/tooling';
import { ArchiveDamage } from '../archive/archive-files.ts';
import { ArchiveWriter } from './archive-writer.ts';
import { expectMachineOf } from '../archive/archive.ts';
import { hasCatalog, type State } from '../archive/catalog.ts';
import { fetchBase, verifyBase } from './fetch-base.ts';
import { fetchLog } from './fetch-log.ts';
import { requestOffer, SourceError } from './node-requests.ts';
import { MetricsReporter } from './metrics-reporter.ts';
import { prune } from './retention.ts';
import { Workspace } from '../segments/workspace.ts';
import { tryToClean } from '../store/clean-store.ts';
import type { Spool } from '../store/spool.ts';
import { Sources } from './sources.ts';
import { firstOf } from '../store/tasks.ts';

/** How long a first backup waits for any node to serve it. It covers a failover and a restart. */
const stuckMsMax = 20_000;

export interface BackupOptions {
  /** The archive's directory, which the caller has locked. */
  readonly path: string;
  /** Set if the directory is the spool of a store. */
  readonly spool?: Spool | undefined;
  readonly endpoints: Endpoints;
  readonly machine: LoadedMachine | null;
  readonly signal: AbortSignal;
}

export type TakenBackup = State & { readonly cluster: string };

export function giveUpWhenStuck(reasons: string, forMs: number): void {
  if (forMs < stuckMsMax) return;
  throw fail(
    'BackupFailed',
    `No node could send a backup for ${stuckMsMax / 1000} s:\n${reasons}`,
    "Check `kimberlite status`, and that the nodes' admin ports are reachable from here. `kimberlite backup DIR OUT` copies a node without a quorum.",
  );
}

/** Rethrows a failed verification as the failure of a command. */
export function explainUnverified(error: unknown): never {
  if (!(error instanceof ArchiveDamage)) throw error;
  const fix = 'Use the release and the --machine module that the nodes run, and check this disk.';
  throw fail('BackupFailed', `The backup cannot be verified. ${error.describe()}.`, fix);
}

export const archivedBy = (writer: ArchiveWriter | null) =>
  writer && { cluster: writer.catalog.origin.cluster, op: writer.log.end.op };

export async function createArchive(
  { path, spool, machine, signal }: BackupOptions,
  sources: Sources,
): Promise<ArchiveWriter> {
  await sources.connect();
  const offer = await sources.use(signal, (node) => requestOffer(node, signal));
  expectMachineOf('The cluster', offer.origin, machine);
  return ArchiveWriter.create(path, offer, spool);
}

/** Takes one verified backup, which holds every write that was acknowledged before the call. */
export async function takeBackup(options: BackupOptions): Promise<TakenBackup> {
  const { path, spool, endpoints, machine, signal } = options;
  if (hasCatalog(path)) {
    throw fail('BackupExists', `${path} already holds a backup.`, 'Choose another path, or extend it with --follow.');
  }
  let begun: ArchiveWriter | null = null;
  const sources = new Sources({ endpoints, archived: () => archivedBy(begun), onStuck: giveUpWhenStuck });
  const writer = await createArchive(options, sources);
  begun = writer;
  const commit = await sources.use(signal, async () => {
    if (sources.commit === null) throw new SourceError('Unavailable', 'no primary confirms which writes are committed');
    return sources.commit;
  });
  const state = await new Workspace(path).use(async (workspace) => {
    const fetched = await firstOf(signal, [
      (stop) => fetchBase({ writer, sources, signal: stop }, workspace, commit),
      (stop) => fetchLog({ writer, sources, signal: stop }, { onCurrent: () => {}, onGap: () => {} }),
    ]);
    // Keep only the range of the fetched base. A gap at the last moment would have added a range without one.
    writer.catalog.ranges = [fetched.range];
    return verifyBase({ writer, sources, signal }, fetched, machine).catch(explainUnverified);
  });
  await prune(writer, 0).catch(explainUnverified);
  const metrics = new MetricsReporter(writer, sources);
  if (spool !== undefined) {
    await spool.ship(writer.catalog, signal, { isLast: true });
    metrics.noteStored(metrics.localSuccess());
    await tryToClean(async () => (await spool.writer(signal)).sweep(signal), spool.destination.warn);
  }
  await metrics.send();
  return { cluster: writer.catalog.origin.cluster, ...state };
}
