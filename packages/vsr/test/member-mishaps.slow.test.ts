import { type ClientId, requestNumber, sessionNumber } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import type { ClientReply, Effect, Event, Message } from '../src/index.ts';
import { systemOpIn } from '../src/protocol/system-op.ts';
import { bytesOf, textOf } from './byte-machine.ts';
import { calm, optionsFor, Walk } from './walk.ts';

// Clusters whose membership an operator changes at a bad moment.

type ResultOf<Type extends Effect['type']> = Extract<
  Effect,
  { readonly type: Type; readonly result: unknown }
>['result'];

/** The internals of a random run that these tests script: the operator, the network and a client. */
interface Inside {
  act: (client: unknown) => void;
  transmit: (node: { readonly id: number }, to: number, message: Message) => void;
  changed: (result: ResultOf<'members-changed'>) => void;
  reply: (client: string, reply: ClientReply) => void;
  effect: (node: { readonly id: number }, effect: Effect) => void;
  readonly deliver: (to: number, event: Event) => void;
}

const inside = (walk: Walk): Inside => walk as unknown as Inside;

function started(
  replicas: number,
  seed: number,
  troubleSeconds: number,
  requestsPerClient = 900,
  checkpointInterval = 10_000,
) {
  const sizes = { replicas, clients: 2, requestsPerClient, troubleSeconds, checkpointInterval };
  const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
  const at = (seconds: number, act: () => void): void => walk.agenda.add(walk.nowUs + seconds * 1e6, act);
  return { walk, at };
}

const primaryOf = (walk: Walk): number =>
  walk.nodes.find(({ replica }) => replica?.status === 'normal' && replica.intake.serving)?.id ?? 0;

const others = (walk: Walk, ...but: readonly number[]) => walk.nodes.filter(({ id }) => !but.includes(id));

/** How much was acknowledged by each of these moments, once the walk is over. */
function countAt(walk: Walk, at: (seconds: number, act: () => void) => void, ...seconds: readonly number[]): number[] {
  const counts: number[] = [];
  for (const second of seconds) at(second, () => counts.push(walk.acknowledged));
  return counts;
}

test('a fence that never committed does not keep two of three replicas apart', () => {
  const { walk, at } = started(3, 1, 14);
  const played = inside(walk);
  const act = played.act.bind(walk);
  let isNight = false;
  played.act = (client) => {
    if (!isNight) act(client);
  };
  at(1, () => void (isNight = true));
  at(1.5, () => {
    const primary = primaryOf(walk);
    const [lost, away] = others(walk, primary);
    if (lost === undefined || away === undefined) throw new Error('there are three');
    walk.crash(lost, 12_000_000);
    walk.crash(away, 4_000_000);
    // An operator replaces a replica that later returns.
    at(3, () => played.deliver(primary, { type: 'replace-member', replica: away.id, ticket: 1 }));
  });
  at(6, () => void (isNight = false));
  const counts = countAt(walk, at, 8, 12);
  walk.run();
  expect(counts[1]).toBeGreaterThan(counts[0] ?? 0);
});

describe('a cluster keeps accepting writes', () => {
  // Of four two are enough to commit, but a new epoch begins with a view change, and that takes three.
  test('when an operator tries to add a fifth while two of four are down', () => {
    const { walk, at } = started(4, 1, 12);
    at(1, () => {
      for (const node of others(walk, primaryOf(walk)).slice(0, 2)) walk.crash(node, 10_000_000);
    });
    at(6, () => walk.change({ type: 'add', replica: 4, address: 'e:1' }));
    const counts = countAt(walk, at, 7, 9);
    walk.run();
    expect(counts[1]).toBeGreaterThan(counts[0] ?? 0);
  });

  test('when an operator tries to remove one of three while another has no state yet', () => {
    const { walk, at } = started(3, 1, 12, 900, 8);
    const played = inside(walk);
    const transmit = played.transmit.bind(walk);
    let lagging = -1;
    played.transmit = (node, to, message) => {
      if (to === lagging && walk.trouble && message.type === 'checkpoint-part') return;
      transmit(node, to, message);
    };
    at(0.5, () => {
      const [node] = others(walk, primaryOf(walk));
      if (node === undefined) throw new Error('there are three');
      lagging = node.id;
      walk.crash(node, 3_000_000);
    });
    at(6, () => {
      const [other] = others(walk, primaryOf(walk), lagging);
      if (other !== undefined) walk.change({ type: 'remove', replica: other.id });
    });
    const counts = countAt(walk, at, 7, 11);
    walk.run();
    expect(counts[1]).toBeGreaterThan(counts[0] ?? 0);
  });

  test('when an operator tries to remove one of three while the disk of another is full', () => {
    const { walk, at } = started(3, 1, 12);
    const played = inside(walk);
    const effect = played.effect.bind(walk);
    const held: (() => void)[] = [];
    let full = -1;
    played.effect = (node, what) => {
      if (node.id !== full || what.type !== 'write-to-log') effect(node, what);
      else held.push(() => effect(node, what));
    };
    at(0.5, () => {
      full = others(walk, primaryOf(walk))[0]?.id ?? -1;
      played.deliver(full, { type: 'disk-full', full: true });
    });
    at(4, () => {
      const [other] = others(walk, primaryOf(walk), full);
      if (other !== undefined) walk.change({ type: 'remove', replica: other.id });
    });
    at(11, () => {
      played.deliver(full, { type: 'disk-full', full: false });
      full = -1;
      for (const write of held) write();
    });
    const counts = countAt(walk, at, 6, 9);
    walk.run();
    expect(counts[1]).toBeGreaterThan(counts[0] ?? 0);
  });

  test('when an operator tries to remove one of three while another has diverged permanently', () => {
    const { walk, at } = started(3, 1, 12);
    let wrong = -1;
    at(0.5, () => {
      wrong = others(walk, primaryOf(walk))[0]?.id ?? -1;
      const replica = walk.nodes[wrong]?.replica;
      if (replica === null || replica === undefined) throw new Error('it is up');
      const until = replica.applied;
      const quarantine = { cause: 'state', op: until, own: 'a', majority: 'b', until, isLasting: true } as const;
      replica.divergence = { ...replica.divergence, quarantine };
    });
    at(4, () => {
      const [other] = others(walk, primaryOf(walk), wrong);
      if (other !== undefined) walk.change({ type: 'remove', replica: other.id });
    });
    at(11, () => {
      const node = walk.nodes[wrong];
      if (node !== undefined) walk.crash(node, 100_000);
    });
    const counts = countAt(walk, at, 6, 9);
    walk.run();
    expect(counts[1]).toBeGreaterThan(counts[0] ?? 0);
  });
});

/** Reads repeatedly from whichever of these replicas serves, and returns the stale reads. */
function staleReads(walk: Walk, at: (seconds: number, act: () => void) => void, of: () => readonly number[]): string[] {
  const played = inside(walk);
  const client = 'f'.repeat(32) as ClientId;
  const told = new Map<number, number>();
  const stale: string[] = [];
  const reply = played.reply.bind(walk);
  played.reply = (id, answer) => {
    if (id !== client) return reply(id, answer);
    if (answer.type !== 'answer') return;
    const position = Number(textOf(answer.body).split(' ')[0]);
    const least = told.get(answer.query) ?? 0;
    if (position < least) stale.push(`a read gave ${position} after ${least} had been told`);
  };
  const ask = (): void => {
    for (const id of of()) {
      const replica = walk.nodes[id]?.replica;
      if (replica?.status !== 'normal' || !replica.intake.serving) continue;
      const number = told.size + 1;
      told.set(number, walk.toldPosition);
      const from = { client, session: sessionNumber(0), query: number, after: requestNumber(0), body: bytesOf('') };
      played.deliver(id, { type: 'client-queries', queries: [{ ...from, level: { type: 'linearizable' } }] });
    }
    if (walk.trouble) at(0.001, ask);
  };
  at(2, ask);
  return stale;
}

test.each([3, 13, 17, 21, 29])('a read in an epoch that is over is not answered (%i)', (seed) => {
  const { walk, at } = started(3, seed, 8, 400);
  const played = inside(walk);
  let left: readonly number[] = [];
  let removed = -1;
  const transmit = played.transmit.bind(walk);
  played.transmit = (node, to, message) => {
    // The one that is to leave misses the last prepare of its epoch: a quorum does without it.
    const isLast = message.type === 'prepare' && systemOpIn(message.prepare)?.type === 'reconfigure';
    if (isLast && to === removed && left.length === 0) return;
    transmit(node, to, message);
  };
  const changed = played.changed.bind(walk);
  played.changed = (result) => {
    changed(result);
    if (!result.ok || result.membership.group.epoch !== 2) return;
    // Committed at this moment. The network splits: the primary and the new voter here, the other two there.
    const [primary = 0] = result.membership.group.voters;
    left = [0, 1, 2].filter((id) => id !== primary);
    for (const a of left) for (const b of [primary, 3]) walk.cut.add(`${a}-${b}`).add(`${b}-${a}`);
  };
  at(0.5, () => walk.change({ type: 'add', replica: 3, address: 'd:1' }));
  at(2, () => {
    removed = others(walk, primaryOf(walk), 3)[0]?.id ?? -1;
    walk.change({ type: 'replace', replica: removed, by: 3 });
  });
  const stale = staleReads(walk, at, () => left);
  walk.run();
  expect(left).toHaveLength(2);
  expect(stale).toEqual([]);
});
