import { op as toOp, rootHeader, sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { considerCheckpoint } from '../src/checkpoint/capture.ts';
import { byteMachine } from './byte-machine.ts';
import { alone } from './replica-alone.ts';
import { cluster } from './replica-of-three.ts';

const mebibyte = 1_048_576;

/** The op of the first regular checkpoint. */
function firstCheckpoint(inForce: number, stateMiB: number, bodyLengthBytes: number): number {
  const { replica } = alone({ ...byteMachine, sizeBytes: () => stateMiB * mebibyte });
  replica.versions.inForce = inForce;
  replica.checkpointing.schedule = { op: 0, bytes: 0 };
  const header = { ...rootHeader(cluster, sha256Hasher), bodyLengthBytes };
  while (replica.checkpointing.schedule.op === 0) {
    header.op = toOp(header.op + 1);
    considerCheckpoint(replica, header, false, { changedBytes: 0, replayUs: 0 });
  }
  return replica.checkpointing.schedule.op;
}

test.each([
  { version: 1, stateMiB: 1_024, ops: 16_384, logMiB: 64 },
  { version: 2, stateMiB: 100, ops: 16_384, logMiB: 64 },
  { version: 2, stateMiB: 1_024, ops: 131_072, logMiB: 512 },
  { version: 2, stateMiB: 16_384, ops: 262_144, logMiB: 8_192 },
])(
  'in version $version a state of $stateMiB MiB is checkpointed after $ops ops or $logMiB MiB',
  ({ version, stateMiB, ops, logMiB }) => {
    expect(firstCheckpoint(version, stateMiB, 1)).toBe(ops);
    expect(firstCheckpoint(version, stateMiB, mebibyte)).toBe(logMiB);
  },
);
