import { type CheckpointRef, checkpointParts, sameCheckpoint } from '@kimberlite/base';
import {
  checkpointFileBytes,
  decodeCheckpointHeader,
  encodeCheckpointHeader,
  manifestOffset,
  partOffset,
} from '../checkpoint/checkpoint-file.ts';
import { alignToBlock, blockBytes, checkpointFile, isZero } from '../format/layout.ts';
import { type Found, overwrite, type Repaired, type Scrub } from './scrub-step.ts';
import { readTolerant } from '../tolerant-read.ts';

/** Checks one part and its padding, and with the first the header block. The part after the last is the manifest. */
export function scrubCheckpoint(
  scrub: Scrub,
  ref: CheckpointRef,
  part: number,
  done: (readBytes: number, found: readonly Found[]) => void,
): void {
  const { checkpoints } = scrub;
  const file = checkpointFile(ref.header.op);
  const isManifest = part === checkpointParts(ref.contentBytes);
  const entry = checkpoints.entry(file);
  const target: Target = { scrub, file, isCurrent: () => entry !== null && checkpoints.entry(file) === entry };
  const damaged: Found = { kind: 'checkpoint', file, ref, part, mended: false };
  const checked = (bytes: Uint8Array | null): void => {
    if (scrub.isStopped()) return;
    const finish: Repaired = (found) => {
      const add: Repaired = (more) => done(bytes?.length ?? 0, [...found, ...more]);
      if (part === 0) repairHeader(target, ref, add);
      else add([]);
    };
    if (bytes === null) return finish(target.isCurrent() ? [damaged] : []);
    repairPadding(target, (isManifest ? manifestOffset(ref.contentBytes) : partOffset(part)) + bytes.length, finish);
  };
  scrub.disk.size(file, (size) => {
    if (scrub.isStopped()) return;
    if (checkpoints.entry(file) !== entry) return done(0, []);
    const hasWrongSize = size.ok && size.value !== checkpointFileBytes(ref.contentBytes);
    // Record the wrong size, so that the receiver fetches a new file instead of writing into this one.
    if (hasWrongSize && entry !== null && entry.sizeBytes !== size.value) checkpoints.set(file, size.value);
    // Report a missing file or a wrong size only when the manifest is checked, so that it is reported once per pass
    // instead of once per part.
    if (entry === null || hasWrongSize) return done(0, isManifest ? [damaged] : []);
    if (isManifest) checkpoints.readManifest(ref, checked);
    else checkpoints.readPart(ref, part, checked);
  });
}

interface Target {
  readonly scrub: Scrub;
  readonly file: string;
  /** False once the file was removed or replaced. */
  readonly isCurrent: () => boolean;
}

function repairHeader({ scrub, file, isCurrent }: Target, ref: CheckpointRef, done: Repaired): void {
  const { disk, identity } = scrub;
  readTolerant(disk, file, 0, blockBytes, (read) => {
    if (scrub.isStopped()) return;
    if (!read.ok || !isCurrent()) return done([]);
    const known = decodeCheckpointHeader(read.value, ref.header.op, identity);
    if (known !== null && sameCheckpoint(known, ref)) return done([]);
    const header = encodeCheckpointHeader(ref, identity);
    overwrite(scrub, file, 0, header, () => done([{ kind: 'checkpoint-header', file, mended: true }]));
  });
}

/**
 * Zeroes damaged padding from `offset` to the end of its block. A torn write is harmless, because the content before
 * `offset` is the same in the old sector and the new one.
 */
function repairPadding({ scrub, file, isCurrent }: Target, offset: number, done: Repaired): void {
  const lengthBytes = alignToBlock(offset) - offset;
  if (lengthBytes === 0) return done([]);
  scrub.disk.read(file, offset, lengthBytes, (read) => {
    if (scrub.isStopped()) return;
    const isDamaged = read.ok ? !isZero(read.value) : read.error.code === 'io';
    if (!isDamaged || !isCurrent()) return done([]);
    overwrite(scrub, file, offset, new Uint8Array(lengthBytes), () =>
      done([{ kind: 'padding', file, offset, mended: true }]),
    );
  });
}
