import { clusterId, pipelineMax, replicaId, sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { createReplica, type Event, initialDurableState, type Replica, replicaStatus, step } from '../src/index.ts';
import { byteMachine, type ByteState } from './byte-machine.ts';
import { request } from './replica-alone.ts';
import { TestDisk } from './test-disk.ts';

// A sole replica has no peer to repair it. It rebuilds damaged data from what remains, or names it in an error.

const interval = 4;

class OneNode {
  readonly disk: TestDisk;
  readonly marks: string[] = [];
  private replica: Replica<ByteState> | undefined;
  private now = 1_000_000;

  constructor(checkpointInterval: number) {
    this.disk = new TestDisk(initialDurableState(checkpointInterval));
  }

  boot(): Replica<ByteState> {
    this.replica = createReplica({
      cluster: clusterId('ab'.repeat(16)),
      replica: replicaId(0),
      replicaCount: 1,
      hasher: sha256Hasher,
      seed: 1,
      nonce: `${this.now}`,
      stateMachine: byteMachine,
      durable: this.disk.superblock,
      recovered: this.disk.recover(),
      mark: (name) => void this.marks.push(name),
    });
    this.send({ type: 'start' });
    return this.replica;
  }

  /** The disk answers at once, and what is to go on at once does. */
  private send(first: Event): void {
    const { disk, replica } = this;
    if (replica === undefined) throw new Error('it is not up');
    const events = [first];
    for (let event = events.shift(); event !== undefined; event = events.shift()) {
      this.now += 1000;
      const clock = { monotonicUs: this.now, realtimeUs: 1_700_000_000_000_000 + this.now };
      for (const effect of step(replica, event, clock)) {
        if (effect.type === 'write-to-log') {
          const { op, id } = effect.prepare.header;
          disk.finish({ kind: 'log', prepare: effect.prepare });
          events.push({ type: 'log-written', op, id });
        } else if (effect.type === 'flush-to-disk') {
          disk.finish({ kind: 'superblock', ...effect });
          events.push({ type: 'superblock-written', sequence: effect.sequence });
        } else if (effect.type === 'read-from-log') {
          const { op, id } = effect;
          events.push({ type: 'prepare-read', op, id, prepare: disk.read(op, id) });
        } else if (effect.type === 'write-checkpoint') {
          const { header, content } = effect;
          events.push({ type: 'checkpoint-written', op: header.op, ref: disk.checkpoints.write(header, content) });
        } else if (effect.type === 'read-checkpoint-part') {
          const { ref, part, to } = effect;
          events.push({ type: 'checkpoint-part-read', ref, part, to, bytes: disk.checkpoints.read(ref, part) });
        } else if (effect.type === 'trim-log') {
          disk.trim(effect.op);
          disk.checkpoints.trim(effect.keep);
        } else if (effect.type === 'set-timer' && effect.delayMs === 0) {
          events.push({ type: 'timer', timer: effect.timer });
        }
      }
    }
  }

  /** Registers a client and sends requests until the log has so many ops. */
  grow(ops: number): void {
    this.send({ type: 'client-requests', requests: [request('a', 0, 0)] });
    const session = this.replica?.head ?? 0;
    for (let number = 1; (this.replica?.head ?? ops) < ops; number++) {
      this.send({ type: 'client-requests', requests: [request('a', session, number)] });
    }
  }
}

function grown(
  ops: number,
  checkpointInterval = interval,
): { readonly node: OneNode; readonly before: ReturnType<typeof replicaStatus> } {
  const node = new OneNode(checkpointInterval);
  const replica = node.boot();
  node.grow(ops);
  return { node, before: replicaStatus(replica) };
}

test('a sole replica with a damaged checkpoint and an intact log rebuilds the state and the checkpoint', () => {
  const { node, before } = grown(interval + 2);
  expect(before).toMatchObject({ status: 'normal', applied: interval + 2, checkpoint: interval });
  node.disk.checkpoints.damage();
  expect(replicaStatus(node.boot())).toMatchObject({
    status: 'normal',
    applied: before.applied,
    stateHash: before.stateHash,
  });
  expect(node.marks).toContain('damaged-checkpoint-rewritten');
  node.marks.length = 0;
  expect(replicaStatus(node.boot())).toMatchObject({ status: 'normal', stateHash: before.stateHash });
  expect(node.marks).not.toContain('checkpoint-damaged');
});

test('with both checkpoints damaged and the log trimmed, the error gives the problem and the remedy', () => {
  const { node } = grown(2 * interval + 2);
  const [newer, older] = node.disk.superblock.checkpoints;
  expect([newer?.header.op, older?.header.op]).toEqual([2 * interval, interval]);
  node.disk.checkpoints.damageAll();
  expect(() => node.boot()).toThrow(/checkpoint at op 8 and at op 4.*op 3 of the log is missing.*kimberlite restore/);
});

test('a damaged op that the rebuild needs is named in the error beside the checkpoint', () => {
  const { node } = grown(interval + 2);
  node.disk.checkpoints.damage();
  node.disk.slot(2).body = 'bad';
  expect(() => node.boot()).toThrow(/checkpoint at op 4.*op 2 of the log is missing or damaged/);
});

test('a missing committed op is named in the error, even if the next op is missing too', () => {
  const { node } = grown(pipelineMax + interval, 1000);
  node.disk.slots.delete(interval);
  node.disk.slots.delete(interval + 1);
  expect(() => node.boot()).toThrow(/^op 4 of the log is damaged/);
});
