import type { Database } from '@kimberlite/client';
import { type Head, type PackedRelease, releasesKept, shortId } from '@kimberlite/node';
import { CliFailure, type Endpoints, fail, reportOf } from '@kimberlite/tooling';
import { awaitLoaded } from './ask-nodes.ts';
import { editionWarnings } from './edition-warnings.ts';
import { ReleaseStore } from './release-store.ts';

export interface SwitchOptions {
  readonly client: Database;
  readonly endpoints: Endpoints;
  /** Null rolls back. */
  readonly release: (PackedRelease & { readonly guessedEdition?: string | undefined }) | null;
  /** Runs once the nodes have loaded the release on trial. Its result runs after the switch. */
  readonly migrate: (schema: string) => Promise<() => Promise<void>>;
  readonly report: (text: string) => void;
}

export interface Switched {
  readonly release: string;
  readonly previous: string | null;
  readonly uploadedBytes: number;
  readonly down: readonly number[];
}

function headWith(id: string, head: Head, isRollback: boolean): Head {
  const kept = [...new Set([id, ...head.kept])].slice(0, releasesKept);
  const earlier = isRollback ? head.earlier : [...head.kept.slice(0, 1), ...head.earlier];
  return { kept, earlier: earlier.filter((each) => each !== id && kept.includes(each)), pending: null };
}

/** Puts a release in force. One write of the head does that, so this may be interrupted anywhere. */
export async function switchRelease({ client, endpoints, release, migrate, report }: SwitchOptions): Promise<Switched> {
  const store = new ReleaseStore(client);
  const before = await store.readHead();
  const id = release?.id ?? before.earlier[0];
  if (id === undefined)
    throw fail('NoEarlierRelease', 'The cluster has no earlier release.', 'Deploy the version that you want.');
  await store.writeHead({ ...before, pending: id });
  let outcome = 'This deploy has changed nothing.';
  try {
    const uploadedBytes = release === null ? 0 : await store.upload(release);
    if (release !== null) report(`Uploaded ${Math.ceil(uploadedBytes / 1024)} KiB that the cluster lacked.`);
    const { position } = store;
    const { schema, editions } = await awaitLoaded(endpoints, id, position);
    report(`The nodes have loaded release ${shortId(id)} on trial.`);
    for (const warning of editionWarnings(editions, release?.guessedEdition)) report(warning);
    await store.confirm();
    if (release !== null)
      outcome = 'The release is not in force. What its migration has done stays, and the next deploy continues it.';
    const finish = await migrate(schema);
    // A node may have started during the migration.
    await awaitLoaded(endpoints, id, position);
    outcome = '`kimberlite status` shows which release is in force.';
    await store.writeHead(headWith(id, before, release === null));
    const advice = release === null ? 'Another rollback would go further back.' : 'Deploy it again to finish.';
    outcome = `Release ${shortId(id)} is in force nevertheless. ${advice}`;
    // Backups learn of a commit from the next write. If that or the collection fails, the next deploy collects.
    await store
      .confirm()
      .then(() => store.collect())
      .catch(() => {});
    const { down } = await awaitLoaded(endpoints, id, store.position);
    await finish();
    return { release: shortId(id), previous: before.kept.map(shortId)[0] ?? null, uploadedBytes, down };
  } catch (error) {
    // This lets the nodes end their trial. The chunks stay, because a corrected release shares most of them.
    if (store.head.pending !== null) await store.writeHead({ ...before, pending: null }).catch(() => {});
    throw new CliFailure(reportOf(error), outcome);
  }
}
