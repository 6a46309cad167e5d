import { expect, test } from 'vitest';
import { currentSource, stableCheckpoint } from '../src/backup/source.ts';

const ref = { header: { op: 100 }, checksum: 'a' };
const healthy = { hasQuorum: true, isCaughtUp: true };

function hostWith({ health = healthy, divergence = {}, checkpointing = {} }) {
  const replica = {
    state: {},
    applied: 200,
    execution: { stateLoaded: true },
    segments: { droppedAt: 0 },
    divergence: { quarantine: null, dispute: null, ...divergence },
    durable: { checkpoints: [{ header: { op: 200 }, checksum: 'b' }, ref] },
    checkpointing: {
      stable: ref,
      damaged: new Set(),
      trimmed: 100,
      erasure: { requested: { op: 0 } },
      ...checkpointing,
    },
  };
  return { phase: 'running', inspect: () => replica, inspectLog: () => ({}), health: () => health };
}

function offerOf(changes: Parameters<typeof hostWith>[0]) {
  const source = currentSource(hostWith(changes));
  const stable = source.ok ? stableCheckpoint(source.value) : source;
  return stable.ok ? stable.value : stable.error.reason;
}

test('a node offers the checkpoint that a quorum shares, or op 0 while its log is complete', () => {
  expect(offerOf({})).toBe(ref);
  expect(offerOf({ checkpointing: { stable: null, trimmed: 0 } })).toBeNull();
});

test.each([
  ['quarantined', { divergence: { quarantine: {} } }],
  ['quarantined', { divergence: { dispute: {} } }],
  ['catching up', { health: { ...healthy, isCaughtUp: false } }],
  ['no intact checkpoint', { checkpointing: { damaged: new Set(['a']) } }],
  ['completing an erasure', { checkpointing: { erasure: { requested: { op: 200 } } } }],
])('a node refuses a backup: %s (%#)', (reason, changes) => {
  expect(offerOf(changes)).toContain(reason);
});
