import { z } from '@kimberlite/machine';
import { backupProtocol } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { openStore, type StoreAccess } from '../objects/location.ts';
import { isMissing, joined, neverAborted, type ObjectStore } from '../objects/object-store.ts';

// What `cluster restore` records in the bucket about a cluster. The records lie in a folder below the cluster's
// archive, where the archive's writers and readers do not look, and they may exist before the archive does. They hold
// only ids, numbers and times, and are not encrypted, so that they stay readable after a change of the backup key.

const count = z.number().int().nonnegative();

const schemas = {
  /** The cluster began as a restore of the archive of the cluster `from`, up to `position`. */
  origin: z.object({ from: backupProtocol.origin.shape.cluster, position: count, atMs: backupProtocol.timeMs }),
  /** A restore has replaced the cluster. Its archive then ended at `lastOp`, which is 0 if it had none. */
  replaced: backupProtocol.replacement.extend({ lastOp: count }),
};

export type RestoreRecords = { readonly [Kind in keyof typeof schemas]: z.infer<(typeof schemas)[Kind]> };
type Kind = keyof RestoreRecords;

async function withFolder<T>(location: string, access: StoreAccess, work: (store: ObjectStore) => Promise<T>) {
  const store = await openStore(`${location}/restores`, { ...access, keys: null });
  return work(store).finally(store.close);
}

/** Reads a record of the cluster whose archive is at `location`. Null if there is none. */
export const readRestoreRecord = <K extends Kind>(
  kind: K,
  location: string,
  access: StoreAccess,
  signal = neverAborted,
): Promise<RestoreRecords[K] | null> =>
  withFolder(location, access, async (store) => {
    const bytes = await joined(store.read(`${kind}.json`, signal)).catch((error: unknown) => {
      if (isMissing(error)) return null;
      throw error;
    });
    if (bytes === null) return null;
    const json = parseJson(bytes.toString());
    const { data } = schemas[kind].safeParse(json.ok ? json.value : null);
    if (data !== undefined) return data as RestoreRecords[K];
    throw fail('BackupDamaged', `${store.location}/${kind}.json is damaged.`, 'Delete it.');
  });

/** Creates or replaces a record, or deletes it if `record` is null. */
export const writeRestoreRecord = <K extends Kind>(
  kind: K,
  location: string,
  access: StoreAccess,
  record: RestoreRecords[K] | null,
): Promise<void> =>
  withFolder(location, access, (store) =>
    record === null
      ? store.remove(`${kind}.json`, neverAborted)
      : store.write(`${kind}.json`, [Buffer.from(`${JSON.stringify(record)}\n`)], neverAborted),
  );
