import { formatSize } from '@kimberlite/base/internal';
import type { Database } from '@kimberlite/client';
import { type Head, type PackedRelease, releasesKept, shortId } from '@kimberlite/node';
import { CliFailure, type Endpoints, fail, reportOf } from '@kimberlite/tooling';
import { awaitLoaded, type Loaded } from './ask-nodes.ts';
import { editionWarnings } from './edition-warnings.ts';
import { ReleaseStore } from './release-store.ts';
import { headOfDryRun, reportStillPublic, withdrawalsFor } from './withdraw-files.ts';

export interface SwitchOptions {
  readonly client: Database;
  readonly endpoints: Endpoints;
  /** The release to deploy, or null to roll back to the previous one. */
  readonly release: (PackedRelease & { readonly guessedEdition?: string | undefined }) | null;
  /**
   * Migrates the tables once the nodes have shown that they can load the release. It must call `confirm` before it
   * changes tables. The function that it returns runs after the release has come into force.
   */
  readonly migrate: (trial: Loaded, confirm: () => Promise<void>) => Promise<() => Promise<void>>;
  readonly report: (text: string) => void;
}

export interface Switched {
  readonly release: string;
  readonly previous: string | null;
  readonly uploadedBytes: number;
  readonly down: readonly number[];
  /**
   * The site's files that this release lacks, but that the nodes still serve from other releases. Files with a content
   * hash in their name are not listed.
   */
  readonly stillPublic: readonly string[];
}

function headWith(id: string, head: Head, isRollback: boolean): Head {
  const kept = [...new Set([id, ...head.kept])].slice(0, releasesKept);
  const earlier = isRollback ? head.earlier : [...head.kept.slice(0, 1), ...head.earlier];
  return {
    kept,
    earlier: earlier.filter((each) => each !== id && kept.includes(each)),
    pending: null,
    ...withdrawalsFor(head, kept),
  };
}

function targetOf(release: PackedRelease | null, head: Head): string {
  const id = release?.id ?? head.earlier[0];
  if (id !== undefined) return id;
  throw fail('NoEarlierRelease', 'The cluster has no earlier release.', 'Deploy the version that you want.');
}

/**
 * For a dry run, has the nodes load a release without putting it in force. They can try only one release at a time, so
 * this fails while a different one is being deployed, unless `takesOver` is set.
 */
export async function tryRelease(
  { client, endpoints, release, report }: Omit<SwitchOptions, 'migrate'>,
  takesOver: boolean,
): Promise<Loaded> {
  const store = new ReleaseStore(client);
  const before = await store.readHead();
  const id = targetOf(release, before);
  const isShared = before.pending === id;
  if (before.pending !== null && !isShared && !takesOver)
    throw fail(
      'DeployConflict',
      'Another deploy is running, or was interrupted.',
      'Let it finish, or pass --force to end it.',
    );
  await (isShared ? store.confirm() : store.writeHead(await headOfDryRun(endpoints, before, id)));
  try {
    if (release !== null) await store.upload(release);
    const trial = await awaitLoaded(endpoints, id, store.position);
    for (const warning of editionWarnings(trial.editions, release?.guessedEdition)) report(warning);
    await reportStillPublic(store, headWith(id, before, release === null), trial.editions, report);
    return trial;
  } finally {
    // End the trial, unless another command began it. Keep the uploaded chunks, because a real deploy is likely to
    // follow.
    if (!isShared) await store.writeHead({ ...before, pending: null }).catch(() => {});
  }
}

/**
 * Puts a release in force. The switch is a single write to the head row of `$releases`, so this function may be
 * interrupted anywhere.
 */
export async function switchRelease({ client, endpoints, release, migrate, report }: SwitchOptions): Promise<Switched> {
  const store = new ReleaseStore(client);
  const before = await store.readHead();
  const id = targetOf(release, before);
  await store.writeHead({ ...before, pending: id });
  let outcome = 'This deploy has changed nothing.';
  try {
    const uploadedBytes = release === null ? 0 : await store.upload(release);
    if (release !== null) report(`Uploaded ${formatSize(uploadedBytes, { unit: 'KiB' })} that the cluster lacked.`);
    const { position } = store;
    const trial = await awaitLoaded(endpoints, id, position);
    report(`The nodes have loaded release ${shortId(id)} on trial.`);
    for (const warning of editionWarnings(trial.editions, release?.guessedEdition)) report(warning);
    const stillPublic = await reportStillPublic(store, headWith(id, before, release === null), trial.editions, report);
    await store.confirm();
    const finish = await migrate(trial, async () => {
      await store.confirm();
      if (store.head.pending === null) return;
      // Have the nodes load the pending release again before each phase of the migration. Their trial load may expire
      // during a long phase, and the next phase may leave little time to repeat it.
      await awaitLoaded(endpoints, id, position);
      outcome = 'The release is not in force. What its migration has done stays, and the next deploy continues it.';
    });
    // Wait for the nodes again, because a node may have started during the migration.
    await awaitLoaded(endpoints, id, position);
    outcome = '`kimberlite status` shows which release is in force.';
    await store.writeHead(headWith(id, before, release === null));
    const advice = release === null ? 'Another rollback would go further back.' : 'Deploy it again to finish.';
    outcome = `Release ${shortId(id)} is in force nevertheless. ${advice}`;
    // Send one more write, because backup replicas learn from the next write that the switch has committed. Then remove
    // unused chunks. Failures are ignored, since the next deploy removes those chunks too.
    await store
      .confirm()
      .then(() => store.collect())
      .catch(() => {});
    const { down } = await awaitLoaded(endpoints, id, store.position);
    await finish();
    return { release: shortId(id), previous: before.kept.map(shortId)[0] ?? null, uploadedBytes, down, stillPublic };
  } catch (error) {
    // Clear the pending release, so that the nodes unload it. Keep its uploaded chunks, because a corrected release
    // will share most of them.
    if (store.head.pending !== null) await store.writeHead({ ...before, pending: null }).catch(() => {});
    throw new CliFailure(reportOf(error), outcome);
  }
}
