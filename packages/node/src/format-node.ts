import {
  assert,
  checkpointIntervalOpsDefault,
  type CheckpointRef,
  FixedReader,
  nameContent,
  op,
  type Result,
} from '@kimberlite/base';
import { type Disk, formatLog, type LogError, openLog } from '@kimberlite/log';
import {
  type DurableState,
  encodeDurableState,
  type Foundation,
  initialDurableState,
  joiningDurableState,
  type Membership,
  readMembership,
  replacedDurableState,
  restoredDurableState,
} from '@kimberlite/vsr';
import type { NodeConfig } from './config/config.ts';
import { createDirectory, openDataDirectory } from './storage/data-directory.ts';
import { nodeCrc32, nodeHasher } from './platform/checksums.ts';
import { StartError } from './start-error.ts';

/**
 * Creates and formats the data directory of a new node. Rejects with `StartError` if it already holds data: a node that
 * has lost acknowledged writes must not rejoin under the same identity.
 */
export function formatNode(config: NodeConfig): Promise<void> {
  return prepare(config, initialDurableState(config.checkpointInterval ?? checkpointIntervalOpsDefault));
}

/**
 * Formats a data directory for a node that replaces a lost replica. `fenced` is the primary's confirmation that the
 * previous incarnation is fenced off.
 */
export function formatReplacement(
  config: NodeConfig,
  fenced: {
    readonly view: number;
    readonly incarnation: number;
    readonly checkpointInterval: number;
    /** The hex-encoded membership, or null for the original group. */
    readonly membership: string | null;
  },
): Promise<void> {
  const membership = fenced.membership === null ? null : decodeMembership(fenced.membership);
  return prepare(config, replacedDurableState({ ...fenced, membership, replica: config.replica }));
}

/** Formats a data directory for a replica that was added to the group. `added` is the primary's reply. */
export function formatJoining(
  config: NodeConfig,
  added: { readonly checkpointInterval: number; readonly membership: string },
): Promise<void> {
  const { checkpointInterval } = added;
  const membership = decodeMembership(added.membership);
  return prepare(config, joiningDurableState({ replica: config.replica, checkpointInterval, membership }));
}

function decodeMembership(hex: string): Membership {
  const membership = readMembership(new FixedReader(Buffer.from(hex, 'hex')));
  if (membership.ok) return membership.value;
  throw new StartError(`cannot decode the primary's reply: ${membership.error}; run the same release on all nodes`);
}

/**
 * Formats a data directory that starts from a checkpoint. The superblock names the checkpoint before it is written, so
 * an interrupted restore cannot start as an empty cluster.
 */
export async function formatRestored(config: NodeConfig, { header, content, version }: Foundation): Promise<void> {
  const ref = nameContent(header, content(), nodeHasher);
  const interval = config.checkpointInterval ?? checkpointIntervalOpsDefault;
  const durable = restoredDurableState(ref, interval);
  const versionInForce = version ?? durable.versionInForce;
  await prepare(config, { ...durable, versionInForce }, (disk) => storeFoundation(config, disk, ref, content));
}

function storeFoundation(
  { clusterId, replica }: NodeConfig,
  disk: Disk,
  ref: CheckpointRef,
  content: Foundation['content'],
): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (message: string): void => reject(new StartError(`the backup cannot be restored: ${message}`));
    const identity = { hasher: nodeHasher, crc32: nodeCrc32, cluster: clusterId, replica };
    openLog({ disk, ...identity, onFatal: (error) => fail(error.message) }, (opened) => {
      if (!opened.ok) return fail(opened.error.message);
      const { log } = opened.value;
      log.writeCheckpoint(ref.header, content()[Symbol.iterator](), (written) => {
        if (written === null) return fail('not enough disk space; free some and restore into an empty directory');
        assert(written.checksum === ref.checksum, 'encoding a state is deterministic');
        log.trim(op(ref.header.op + 1), [ref]);
        log.close(resolve);
      });
    });
  });
}

async function prepare(
  config: NodeConfig,
  durable: DurableState,
  fill: (disk: Disk) => Promise<void> = async () => {},
): Promise<void> {
  const { dataDir, clusterId, replica } = config;
  await makeDirectory(dataDir);
  const directory = await openDataDirectory(dataDir);
  try {
    const formatted = await new Promise<Result<void, LogError>>((resolve) =>
      formatLog(
        {
          disk: directory.disk,
          hasher: nodeHasher,
          crc32: nodeCrc32,
          cluster: clusterId,
          replica,
          superblock: encodeDurableState(durable),
        },
        resolve,
      ),
    );
    if (!formatted.ok) throw new StartError(`${dataDir} cannot be formatted: ${formatted.error.message}`);
    await fill(directory.disk);
  } finally {
    await directory.close();
  }
}

async function makeDirectory(path: string): Promise<void> {
  try {
    await createDirectory(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new StartError(
      `the data directory ${path} cannot be created (${code}): make its parent writable for this user, or change dataDir`,
    );
  }
}
