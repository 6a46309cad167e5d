import {
  assert,
  checkpointIntervalOpsDefault,
  type CheckpointRef,
  FixedReader,
  nameContent,
  op,
  type Result,
  type SegmentSteps,
  SegmentUnavailable,
} from '@kimberlite/base';
import { type Disk, formatLog, type FormatOptions, type Geometry, type LogError, openLog } from '@kimberlite/log';
import { nodeCrc32, nodeHasher } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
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
import { createDirectory, type DataDirectory, openDataDirectory } from './storage/data-directory.ts';
import { createMemoryDisk } from './storage/memory-disk.ts';
import { beginRestore, endRestore, refuseUnfinishedRestore } from './storage/restore-marker.ts';
import { claimUnformatted } from './storage/machine-marker.ts';

/**
 * Creates and formats the data directory of a new node. Rejects with `StartError` if it already holds data: a node that
 * has lost acknowledged writes must not rejoin under the same identity.
 */
export function formatNode(config: NodeConfig): Promise<void> {
  return prepare(config, foundingState(config));
}

const foundingState = (config: NodeConfig): DurableState =>
  initialDurableState(config.checkpointInterval ?? checkpointIntervalOpsDefault);

/** The log's layout for a node in memory. Its files are small, because starting allocates and reads them in full. */
const memoryGeometry: Geometry = { segmentBytes: 4_194_304, headerSlots: 4096 };

/** Creates and formats a data directory in memory. Closing it discards the data. */
export async function formatInMemory(config: NodeConfig): Promise<DataDirectory> {
  if (config.replicas.length > 1) {
    // A replica that restarts empty could vote away acknowledged writes.
    throw new StartError(`only a single node can run in memory, but \`replicas\` lists ${config.replicas.length}`);
  }
  const disk = createMemoryDisk();
  await format(config, foundingState(config), { disk, geometry: memoryGeometry });
  return { path: '(memory)', disk, lockWarning: undefined, watch: () => {}, close: async () => disk.clear() };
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
 * Formats a data directory that starts from a checkpoint. After an interruption no node starts on it, and the call can
 * be repeated.
 */
export async function formatRestored(config: NodeConfig, foundation: Foundation, machineName?: string): Promise<void> {
  const { header, content, version } = foundation;
  const ref = nameContent(header, content(), nodeHasher);
  const interval = config.checkpointInterval ?? checkpointIntervalOpsDefault;
  const durable = restoredDurableState(ref, interval);
  const versionInForce = version ?? durable.versionInForce;
  await prepare(
    config,
    { ...durable, versionInForce },
    {
      before() {
        beginRestore(config.dataDir);
        claimUnformatted(config.dataDir, machineName ?? null);
      },
      after: (disk) => storeFoundation(config, disk, ref, foundation).then(() => endRestore(config.dataDir)),
    },
  );
}

function storeFoundation(
  { clusterId, replica, replicas }: NodeConfig,
  disk: Disk,
  ref: CheckpointRef,
  { content, segments }: Foundation,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (message: string): void => reject(new StartError(`the backup cannot be restored: ${message}`));
    const identity = { hasher: nodeHasher, crc32: nodeCrc32, cluster: clusterId, replica };
    openLog({ disk, ...identity, onFatal: (error) => fail(error.message) }, (opened) => {
      if (!opened.ok) return fail(opened.error.message);
      const { log } = opened.value;
      // Store each segment twice on a single node, which has no peer to repair from.
      log.segments.setCopies(replicas.length === 1 ? 2 : 1);
      let problem = 'not enough disk space; free some and restore again';
      function* noteLoss(steps: SegmentSteps<void>): SegmentSteps<void> {
        try {
          yield* steps;
        } catch (error) {
          if (error instanceof SegmentUnavailable) problem = error.message;
          throw error;
        }
      }
      const finish = (written: CheckpointRef | null): void => {
        if (written === null) return fail(problem);
        assert(written.checksum === ref.checksum, 'encoding a state is deterministic');
        log.trim(op(ref.header.op + 1), [ref]);
        log.close(resolve);
      };
      log.writeCheckpoint(ref.header, content()[Symbol.iterator](), finish, segments && noteLoss(segments()));
    });
  });
}

async function prepare(
  config: NodeConfig,
  durable: DurableState,
  steps?: { readonly before: () => void; readonly after: (disk: Disk) => Promise<void> },
): Promise<void> {
  const { dataDir } = config;
  await makeDirectory(dataDir);
  const directory = await openDataDirectory(dataDir);
  try {
    if (steps === undefined) refuseUnfinishedRestore(dataDir);
    else steps.before();
    await format(config, durable, { disk: directory.disk });
    await steps?.after(directory.disk);
  } finally {
    await directory.close();
  }
}

async function format(
  { dataDir, clusterId, replica }: NodeConfig,
  durable: DurableState,
  target: Pick<FormatOptions, 'disk' | 'geometry'>,
): Promise<void> {
  const identity = { hasher: nodeHasher, crc32: nodeCrc32, cluster: clusterId, replica };
  const formatted = await new Promise<Result<void, LogError>>((resolve) =>
    formatLog({ superblock: encodeDurableState(durable), ...identity, ...target }, resolve),
  );
  if (!formatted.ok) throw new StartError(`${dataDir} cannot be formatted: ${formatted.error.message}`);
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
