import { existsSync, readFileSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isEmptyDirectory } from '@kimberlite/backup';
import type { NodeConfig } from '@kimberlite/node';
import { fail, reportOf, syncPath } from '@kimberlite/tooling';
import { manual, permitFile } from './pod-files.ts';
import type { Origin, VolumeRecord } from './volume-record.ts';

export interface PrepareOptions {
  readonly config: Pick<NodeConfig, 'clusterId' | 'replica' | 'replicas' | 'dataDir'>;
  readonly record: VolumeRecord;
  /** The directory with the admin tokens, if any, that allow this pod to recover or join. */
  readonly permits: string;
  /** The arguments of `kimberlite restore`. Empty if the cluster starts without data. */
  readonly restore: readonly string[];
  /** The replicas that have a configuration. Unlike an original member's `replicas`, they include later members. */
  readonly configured: readonly number[];
  /** Whether there is evidence outside `record`, such as a listening peer, that the cluster has already run. */
  readonly clusterExists: () => Promise<boolean>;
  /** Runs a `kimberlite` command with the pod's configuration. Returns its output, and rejects if it fails. */
  readonly run: (args: readonly string[]) => Promise<string>;
  /** Resolves when it is time to read the record again. */
  readonly pause: () => Promise<void>;
  readonly log: (text: string) => void;
}

/**
 * The origin to record for a cluster that ran before its volume record existed. `founders: 0` lets no replica format a
 * volume, because any of them may already have had one.
 */
const adopted: Origin = { founders: 0, state: 'existing volumes' };
const emptyState = 'no data';

/** A file beside the data directory. It holds the cluster id, and shows that this volume has been recorded. */
const markerOf = ({ config }: PrepareOptions): string => `${config.dataDir}.recorded`;

/**
 * Makes a pod's volume ready for `kimberlite start`, or rejects. A node starts only after its volume is noted in
 * `record`, a ConfigMap. A replica that is noted there is never formatted or restored again, because it would forget
 * what it has acknowledged. Every step can be interrupted and repeated.
 */
export async function prepareVolume(options: PrepareOptions): Promise<void> {
  const { config, record, log } = options;
  const marker = markerOf(options);
  if (isEmptyDirectory(config.dataDir)) {
    await rm(marker, { force: true });
    await fill(options);
  }
  const owner = existsSync(marker) ? readFileSync(marker, 'utf8') : '';
  if (owner !== '' && owner !== config.clusterId) {
    throw fail(
      'WrongCluster',
      `The volume belongs to cluster ${owner}, but the secrets are those of cluster ${config.clusterId}.`,
      'Apply the right secrets, or give the new cluster new volumes.',
    );
  }
  try {
    const origin = (await record.read()).origin ?? (await record.proposeOrigin(adopted));
    await record.noteVolume();
    if (options.restore.length > 0 && origin?.state === emptyState) throw notRestored();
  } catch (error) {
    // A recorded volume can start without the API server.
    if (owner === '' || reportOf(error).code !== 'KubernetesUnavailable') throw error;
    log(`warning: ${reportOf(error).message}`);
  }
  if (owner === '') await writeFile(marker, config.clusterId);
  log(`${config.dataDir} is ready for replica ${config.replica} of cluster ${config.clusterId}.`);
}

const notRestored = (): Error =>
  fail(
    'CannotRestore',
    '`restore.from` is set, but this cluster was already created without a backup.',
    `Unset it. A restore needs a new cluster; see ${manual}#restore.`,
  );

async function fill(options: PrepareOptions): Promise<void> {
  const { config, permits, run, log } = options;
  const recover = join(permits, permitFile(config.replica, 'recover'));
  const add = join(permits, permitFile(config.replica, 'join'));
  for (let logged = ''; ; await options.pause()) {
    if (existsSync(recover)) return log(await run(['recover', '--old-machine-is-gone', '--token-file', recover]));
    if (existsSync(add)) return log(await run(['member', 'add', '--token-file', add]));
    const awaited = await awaitedReplicas(options);
    if (awaited.length === 0) return found(options);
    const text =
      `Waiting for ${awaited.length === 1 ? 'replica' : 'replicas'} ${awaited.join(', ')}. ` +
      `A new cluster starts only after every pod has found its volume empty; see ${manual}#when-a-volume-is-formatted.`;
    if (text !== logged) log(text);
    logged = text;
  }
}

/**
 * Notes in the shared record that this pod's volume is empty, and returns the replicas that have not yet done so.
 * Rejects if this is not the cluster's first install. Only a report from every member proves a first install: a missing
 * record may have been lost with the volumes, and even if most volumes are empty, one member may still have the data. A
 * member with data never reports an empty volume; it records the cluster's origin instead.
 */
async function awaitedReplicas({
  config,
  record,
  configured,
  clusterExists,
}: PrepareOptions): Promise<readonly number[]> {
  const { replica, replicas } = config;
  // Look for peers before reading the record. A peer that `found` prepared writes the origin before it listens, so the
  // read then includes that origin.
  const exists = await clusterExists();
  const { origin, hadVolume, empty } = await record.read();
  if (hadVolume || (origin === null && exists)) throw emptyVolume(replica, hadVolume);
  const members = new Set([...replicas.keys(), ...(origin === null ? configured : [])]);
  const awaited = [...members].filter((other) => !empty.includes(other));
  if (origin !== null) {
    // Only a founder may go on, and only if every member has reported an empty volume. An origin without those reports
    // was written after the record was lost, so the cluster has already run.
    if (replica >= origin.founders || awaited.length > 0) throw emptyVolume(replica, false);
    return [];
  }
  if (!empty.includes(replica)) await record.noteEmpty();
  return awaited.filter((other) => other !== replica);
}

/** Initializes the first volume of an original member. */
async function found(options: PrepareOptions): Promise<void> {
  const { config, record, restore, run, log } = options;
  const { dataDir } = config;
  // Build the data in a staging directory. No node ever runs on it, so a leftover from an interrupted attempt can be
  // deleted.
  const staged = `${dataDir}.new`;
  await rm(staged, { recursive: true, force: true });
  const command = restore.length === 0 ? ['format'] : ['restore', ...restore];
  const { op, stateHash } = JSON.parse(await run([...command, '--data-dir', staged, '--json'])) as Record<
    string,
    unknown
  >;
  const state = restore.length === 0 ? emptyState : `a backup at op ${op} with state hash ${stateHash}`;
  const own = { founders: config.replicas.length, state };
  const agreed = await record.proposeOrigin(own);
  if (agreed?.founders !== own.founders || agreed.state !== own.state) {
    throw fail(
      'OtherOrigin',
      `This pod would start ${describe(own)}, but the ConfigMap ${record.name} records ${describe(agreed)}.`,
      `Give all pods the same \`restore\` values and a fixed target, or recover this one; see ${manual}#lost-volume.`,
    );
  }
  await rm(dataDir, { recursive: true, force: true });
  await rename(staged, dataDir);
  syncPath(dirname(dataDir));
  log(`Initialized one of ${describe(own)}.`);
}

const describe = (origin: Origin | null): string =>
  origin === null || origin.founders === 0 ? adopted.state : `${origin.founders} nodes from ${origin.state}`;

function emptyVolume(replica: number, hadVolume: boolean): Error {
  const reason = hadVolume ? 'it has had one with data' : 'the cluster already exists';
  return fail(
    'VolumeEmpty',
    `The volume of replica ${replica} is empty, and ${reason}. Formatting it could lose acknowledged writes.`,
    `If its volume is lost, apply \`kimberlite kubernetes secrets --recover ${replica}\`. For a new member, use --join ${replica}.\n` +
      `If most volumes are lost, restore a backup. See ${manual}#lost-volume.`,
  );
}
