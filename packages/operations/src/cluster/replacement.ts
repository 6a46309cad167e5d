import { randomUUID } from 'node:crypto';
import { tmpdir } from 'node:os';
import { readRestoreRecord, type StoreAccess, writeRestoreRecord } from '@kimberlite/backup';
import { backupProtocol } from '@kimberlite/node';
import { CliFailure, fail } from '@kimberlite/tooling';
import { type Host, layout, runChecked, script } from '../hosts/index.ts';
import { archiveAccessOf, archiveLocation } from './archive-access.ts';
import type { Cluster, Observation, Step } from './model.ts';
import { dataDirOf } from './node-files.ts';
import type { Ports } from './ports.ts';
import type { Succession } from './restore-marker.ts';
import { isRefusal, withWorkingKey } from './store-key.ts';
import { stopUnits } from './vacate.ts';

// The marks that keep a replaced cluster from running again unnoticed. See "Replaced clusters" in
// docs/internals/hosts.md.

type Replacement = backupProtocol.Replacement;

/** How long `up` waits for the bucket, whose outage must not keep a cluster from being repaired. */
const readMsMax = 10_000;

/** Records in the bucket where the new cluster came from, and which clusters it replaces. */
export async function markInBucket(to: string, access: StoreAccess, succession: Succession): Promise<void> {
  const { by, atMs, from, position, replaced } = succession;
  try {
    for (const { cluster, lastOp } of replaced)
      await writeRestoreRecord('replaced', archiveLocation(to, cluster), access, { by, atMs, lastOp });
    await writeRestoreRecord('origin', archiveLocation(to, by), access, { from, position, atMs });
  } catch (error) {
    // Where the hosts use their own roles, this machine may only be allowed to read.
    if (!isRefusal(error)) throw error;
    const [problem] = error.message.split('\n');
    access.warn(`the bucket has no record of this restore, so old nodes that return do not learn of it. ${problem}`);
  }
}

// The script that gives a stopped node the mark. It runs only if the node has a data directory.
const leaveMark = `
[ -d "$1" ] || exit 0
cat > "$1/$2"
chown --reference="$1" -- "$1/$2"
sync -- "$1/$2" "$1"`;

/**
 * Stops and marks a host that the new cluster does not use, if it still has a node of a replaced cluster. Returns false
 * if the host cannot be reached or changed.
 */
export async function markHost(
  ports: Pick<Ports, 'control'>,
  host: Host,
  to: string,
  { by, atMs, replaced }: Succession,
): Promise<boolean> {
  try {
    const control = ports.control(host);
    const { config, record } = await control.facts(undefined);
    const clusterId = String(config?.['clusterId'] ?? record?.clusterId);
    if (!replaced.some(({ cluster }) => cluster === clusterId)) return true;
    await control.writeRecord({
      clusterId,
      // No directory has this revision, so the `up` of release 0.6.0 refuses the host too.
      revision: randomUUID(),
      by: `a restore, which replaced the cluster with cluster ${by},`,
      isFounded: true,
      replacement: { by, atMs, revision: record?.replacement?.revision ?? record?.revision ?? '' },
    });
    await stopUnits(host, layout.archiver.unit, layout.node.unit);
    if (config === null) return true;
    const input = JSON.stringify({ cluster: clusterId, location: archiveLocation(to, clusterId), by, atMs });
    const command = script(leaveMark, dataDirOf(config), backupProtocol.replacementFile);
    await runChecked(host, 'mark the data as replaced', command, { input });
    return true;
  } catch (error) {
    if (!(error instanceof CliFailure) || error.report.code === 'LockLost') throw error;
    return false;
  }
}

const replacedFailure = ({ directory }: Cluster, problem: string): Error =>
  fail(
    'ClusterReplaced',
    `The cluster of ${directory.path} must not run again: ${problem}`,
    "Use the new cluster's directory, and keep the old hosts off. If the restore was a mistake, run `kimberlite cluster up --revive`.",
  );

const describe = ({ by, atMs }: Replacement): string =>
  `a restore replaced it with cluster ${by} at ${new Date(atMs).toISOString()}.`;

const markOnHosts = ({ members }: Cluster): Replacement | undefined =>
  members.map(({ facts }) => facts?.record?.replacement).find((mark) => mark !== undefined);

export function refuseMarkedHosts(cluster: Cluster): void {
  const mark = markOnHosts(cluster);
  if (mark !== undefined && cluster.requests.revive !== true) throw replacedFailure(cluster, describe(mark));
}

interface BucketMark {
  readonly mark: Replacement | null;
  readonly location: string;
  readonly access: StoreAccess;
}

/** Reads the cluster's mark in the bucket. Null if it has no bucket, and `unknown` if that cannot be read. */
async function readMark(cluster: Cluster): Promise<BucketMark | 'unknown' | null> {
  const { directory, spec, clusterId, isNew, messages } = cluster;
  if (isNew || spec.backup === undefined) return null;
  const { location, env: saved } = archiveAccessOf(directory, spec.backup.to, clusterId, cluster.env);
  const signal = AbortSignal.timeout(readMsMax);
  try {
    const { result } = await withWorkingKey(saved, cluster.env, async (env) => {
      const access = { env, keys: null, usesMetadata: false, spoolDir: tmpdir(), warn: () => {} };
      return { mark: await readRestoreRecord('replaced', location, access, signal), location, access };
    });
    return result;
  } catch (error) {
    if (!(error instanceof CliFailure) && !signal.aborted) throw error;
    const [problem] = error instanceof CliFailure ? error.message.split('\n') : [`${location} does not answer.`];
    // With the hosts' own roles, this machine is not expected to have credentials.
    if (spec.backup.credentials !== 'host-role')
      messages.warn(`warning: cannot check whether a restore has replaced this cluster. ${problem}`);
    return 'unknown';
  }
}

/**
 * Throws if the bucket marks the cluster as replaced. With `--revive`, returns the step that lifts the marks instead.
 * Those in the hosts' records end when the run writes its own record.
 */
export async function revivalSteps(observation: Observation): Promise<readonly Step[]> {
  const { requests, status, reached, messages } = observation;
  const found = await readMark(observation);
  const inBucket = found === 'unknown' ? null : found;
  const mark = inBucket?.mark ?? markOnHosts(observation);
  if (requests.revive !== true) {
    if (mark !== undefined) throw replacedFailure(observation, describe(mark));
    const warnings = status?.replicas.flatMap((row) => (row.reachable && row.warnings) || []) ?? [];
    if (found === 'unknown' && warnings.some(({ code }) => code === 'cluster-replaced'))
      throw replacedFailure(observation, 'its nodes report that a restore has replaced it.');
    return [];
  }
  if (mark === undefined) return [];
  messages.warn(
    `warning: this cluster lacks what cluster ${mark.by} has written since the restore. Stop that cluster, or both take writes and run timers.`,
  );
  const apply = async (): Promise<void> => {
    for (const { host, config } of reached) {
      const file = `${dataDirOf(config)}/${backupProtocol.replacementFile}`;
      await runChecked(host, `remove ${file}`, ['rm', '-f', '--', file]);
    }
    if (inBucket?.mark) await writeRestoreRecord('replaced', inBucket.location, inBucket.access, null);
  };
  const title = `lift the mark that cluster ${mark.by} has replaced this one`;
  return [{ stage: 'software', title, isDrastic: true, apply }];
}
