import { type Checksum, type Hasher, replicasMax, rootOfContent } from '@kimberlite/base';
import type { CheckpointView, World } from './checker.ts';
import type { DurableStorage } from './durable-bytes.ts';

// Reads checkpoints from the disks with an independent parser of the format (packages/log checkpoint-file.ts,
// packages/base checkpoint.ts).

const blockBytes = 4096;
const partBytes = 262_144;
/** The part of a manifest that precedes the hashes of the parts. */
const manifestHeadBytes = 24 + 128;
const hashBytes = 16;

const alignToBlock = (sizeBytes: number): number => Math.ceil(sizeBytes / blockBytes) * blockBytes;
const hexOf = (bytes: Uint8Array): string => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

export const checkpointFileOf = (op: number): string => `checkpoint-${`${op}`.padStart(16, '0')}.ckp`;

/**
 * The root segment that a checkpoint file names. Null if the file is absent or holds the whole state, or the name is
 * damaged.
 */
export function rootIn({ storage, archive }: World, replica: number, file: string): Checksum | null {
  const head = storage(replica).bytesAt(file, blockBytes, 4 + hashBytes);
  const root = head === undefined ? null : rootOfContent(head);
  return root !== null && archive.has(root) ? root : null;
}

/**
 * Whether the checkpoint's file is intact and synced. A file that an injected fault has damaged since the boot also
 * counts as durable, because the replica cannot know of the damage.
 */
export function isCheckpointDurable(storage: DurableStorage, checkpoint: CheckpointView, hasher: Hasher): boolean {
  const file = checkpointFileOf(checkpoint.op);
  const bytes = storage.contentsOf(file);
  if (bytes === undefined) return false;
  if (storage.isDamaged(file, 0, bytes.length)) return true;
  const { contentBytes, checksum } = checkpoint;
  const parts = Math.ceil(contentBytes / partBytes);
  const manifestAt = blockBytes + alignToBlock(contentBytes);
  const manifest = bytes.subarray(manifestAt, manifestAt + manifestHeadBytes + parts * hashBytes);
  if (hasher(manifest) !== checksum) return false;
  for (let part = 0; part < parts; part++) {
    const at = blockBytes + part * partBytes;
    const end = Math.min(at + partBytes, blockBytes + contentBytes);
    const hashAt = manifestHeadBytes + part * hashBytes;
    if (hasher(bytes.subarray(at, end)) !== hexOf(manifest.subarray(hashAt, hashAt + hashBytes))) return false;
  }
  return storage.isSynced(file, 0, bytes.length);
}

/** By replica: the op of the newest durable checkpoint that its superblock names, or 0. */
export function coveredBy(world: World): readonly number[] {
  return Array.from({ length: replicasMax }, (_, replica) => {
    const { checkpoints } = world.superblock(replica);
    const there = checkpoints.find((checkpoint) =>
      isCheckpointDurable(world.storage(replica), checkpoint, world.hasher),
    );
    return there?.op ?? 0;
  });
}
