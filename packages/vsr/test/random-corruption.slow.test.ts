import { type RandomState, randomInt, randomPick, seedRandom } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { optionsFor, Walk } from './walk.ts';

// Like walk.slow.test.ts, but prepares are corrupted on any running replica while another voter has them or most voters
// have a later checkpoint. A checkpoint is corrupted only if a peer has one as new. That suffices for recovery.

const from = Number(process.env['WALK_FROM'] ?? 1040);
const count = Number(process.env['WALK_COUNT'] ?? 40);

class RottingWalk extends Walk {
  rotten = 0;
  private readonly own: RandomState;
  private readonly everyUs: number;

  constructor(seed: number) {
    const own = seedRandom(seed * 31 + 7);
    const checkpointInterval = randomPick(own, [4, 8, 16, 40]);
    // A replica that diverged, or a machine that is gone, takes copies along that the others may have lost.
    const others = { replicas: randomPick(own, [3, 3, 3, 5]), flipEvery: 0, loseEvery: 0, changeEvery: 0, rot: 0 };
    super({ ...optionsFor(seed), ...others, checkpointInterval, requestsPerClient: 100 });
    this.own = own;
    this.everyUs = randomPick(own, [20_000, 100_000, 400_000]);
    this.later();
  }

  private later(): void {
    this.agenda.add(this.nowUs + randomInt(this.own, 1, 2 * this.everyUs), () => {
      if (!this.trouble) return;
      const node = randomPick(this.own, this.nodes);
      if (randomInt(this.own, 0, 9) === 0) this.rotCheckpoint(node);
      else this.rotPrepare(node);
      this.later();
    });
  }

  private rotPrepare(node: Node): void {
    const ops = [...node.disk.slots.keys()].sort((a, b) => a - b);
    if (ops.length === 0) return;
    const op = randomPick(this.own, randomInt(this.own, 0, 1) === 0 ? ops : ops.slice(-8));
    const slot = node.disk.slot(op);
    const { body } = slot;
    // One record at a time: with both gone, the slot's contents would be unknown.
    if (body === null || body === 'bad' || slot.header === null || slot.header === 'bad') return;
    const isElsewhere = this.nodes.some((other) => other !== node && other.disk.read(op, body.header.id) !== null);
    if (!isElsewhere && this.nodes.filter((each) => isPast(each, op)).length * 2 <= this.nodes.length) return;
    if (node.disk.pending.some((work) => work.kind === 'log' && work.prepare.header.op === op)) return;
    slot.body = 'bad';
    // Or the walk would find that the replica forgot what it knew to be there.
    node.intact.delete(op);
    this.rotten += 1;
  }

  private rotCheckpoint(node: Node): void {
    const stored = wholeCheckpoints(node);
    if (stored.length === 0) return;
    const { ref, parts } = randomPick(this.own, stored);
    if (!this.nodes.some((other) => other !== node && isPast(other, ref.header.op))) return;
    parts[0] = null;
    this.rotten += 1;
  }
}

type Node = Walk['nodes'][number];

const wholeCheckpoints = ({ disk }: Node) =>
  [...disk.checkpoints.stored.values()].filter(({ parts }) => parts.every((part) => part !== null));

/** Whether its superblock names a checkpoint at or after this op. */
const isPast = (node: Node, op: number): boolean =>
  node.disk.superblock.checkpoints.some(
    ({ header, checksum }) => header.op >= op && wholeCheckpoints(node).some(({ ref }) => ref.checksum === checksum),
  );

test('random runs that corrupt prepares on any running replica lose nothing, and all replicas recover', {
  timeout: 3_600_000,
}, () => {
  const failed: string[] = [];
  let rotten = 0;
  for (let seed = from; seed < from + count; seed++) {
    const walk = new RottingWalk(seed);
    try {
      walk.run();
    } catch (error) {
      failed.push(`seed ${seed}: ${error instanceof Error ? error.message.slice(0, 300) : String(error)}`);
    }
    rotten += walk.rotten;
  }
  expect(failed).toEqual([]);
  expect(rotten).toBeGreaterThan(10 * count);
});
