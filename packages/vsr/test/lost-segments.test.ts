import { SegmentUnavailable } from '@kimberlite/base';
import { describe, expect, test, vi } from 'vitest';
import { type SegmentOptions, trustedState } from '../src/index.ts';
import { bytesOf } from './byte-machine.ts';
import { nameOf, PagedCluster } from './paged-cluster.ts';
import { lookUp, pagedMachine, type PagedState } from './paged-machine.ts';

/** A cluster whose primary has lost `a=1`, and gets no segments until `repair`. */
function damaged(options?: ConstructorParameters<typeof PagedCluster>[0]) {
  const cluster = new PagedCluster(options);
  cluster.send('a=1', 'b=1', 'checkpoint');
  const { primary } = cluster;
  primary.lose('a=1');
  primary.effects.length = 0;
  cluster.drops = ({ type }) => type === 'segments';
  const repair = (): readonly string[] => {
    cluster.drops = () => false;
    return cluster.run(1_000);
  };
  return { cluster, primary, repair };
}

/** Lets a test read or alter what `store` does. */
const storing = (extra: (state: PagedState) => { readonly damage?: string } | undefined) => ({
  segmented: (options: SegmentOptions) => {
    const states = pagedMachine.segmented(options);
    return {
      ...states,
      *store(state: PagedState) {
        return { ...(yield* states.store(state)), ...extra(state) };
      },
    };
  },
});

describe('work that meets a lost segment', () => {
  test('an op continues where it stopped, and no reader sees part of it', () => {
    const { cluster, primary, repair } = damaged();
    expect(cluster.send('b=2', 'a=2', 'b=3')).toEqual(['b=1']);
    expect(cluster.query('b')).toEqual(['b=1']);
    expect(repair()).toEqual(['a=1', 'b=2']);
    expect(primary.effects).toEqual(['b=2', 'a=2', 'b=3']);
    cluster.send('checkpoint');
    expect(cluster.primary.id).toBe(primary.id);
    expect(primary.replica.durable.checkpoints).toEqual(cluster.backup.replica.durable.checkpoints);
  });

  test.each([0, 3])('a query is answered once, after %i slices', (slices) => {
    const startQuery = (state: PagedState, body: Uint8Array) => {
      let left = slices;
      return { group: 0, memoryBytes: 0, advance: () => (left-- > 0 ? null : pagedMachine.query(state, body)) };
    };
    const { cluster, repair } = damaged({ machine: () => ({ startQuery }) });
    expect([cluster.query('a'), cluster.query('b'), repair()]).toEqual([[], ['b=1'], ['a=1']]);
  });

  const load = { group: 1, work: 0, isBulk: false, needsExpansion: true };
  const expanding = (read: (state: PagedState) => unknown) => ({
    weigh: () => load,
    expand: (state: PagedState, { requests }) => {
      read(state);
      return requests.map(({ body }) => body);
    },
  });

  test('an expansion keeps its requests', () => {
    const { cluster, repair } = damaged({ machine: () => expanding((state) => lookUp(state, 'a')) });
    expect([cluster.send('b=2', 'b=3'), repair()]).toEqual([[], ['b=1', 'b=2']]);
  });

  test('an expansion that met a slow read runs again without a fetch', () => {
    let slowReads = 5;
    const read = (): void => {
      if (slowReads-- > 0) throw new SegmentUnavailable(nameOf('a=1'), 'slow');
    };
    const cluster = new PagedCluster({ machine: () => expanding(read) });
    expect([cluster.send('a=1'), cluster.primary.replica.segments.fetch.needs.size]).toEqual([[''], 0]);
  });

  test('a request that cannot be weighed is refused for now', () => {
    const weigh = (state: PagedState) => ({ ...load, work: lookUp(state, 'a').length });
    const { cluster, repair } = damaged({ machine: () => ({ weigh }) });
    expect([cluster.send('b=2'), repair(), cluster.send('b=2')]).toEqual([['recovering'], [], ['b=1']]);
  });

  test.each(['due', 'expand'])('a scheduled command runs once if %s needs the segment', (reader) => {
    let isDue = false;
    const due = (state: PagedState) => {
      if (reader === 'due') lookUp(state, 'a');
      return isDue && !state.cells.has('t') ? { atUs: 0, body: bytesOf('t=1'), needsExpansion: () => true } : null;
    };
    const { primary, repair } = damaged({ machine: () => ({ due, ...expanding((state) => lookUp(state, 'a')) }) });
    isDue = true;
    primary.post({ type: 'timer', timer: 'due' });
    repair();
    expect(primary.effects).toEqual(['t=1']);
  });

  test('the audit repairs it, and takes it for no corruption of memory', () => {
    const next = (state: PagedState) => ({ type: lookUp(state, 'a') === '' ? 'whole' : 'more' });
    const { cluster, primary, repair } = damaged({ machine: () => ({ auditor: () => ({ next }) }) });
    repair();
    cluster.run(1_000);
    expect([primary.has('a=1'), primary.marks.includes('memory-damaged')]).toEqual([true, false]);
  });

  test('a checkpoint is written later', () => {
    const { cluster, primary, repair } = damaged({ machine: () => storing((state) => void lookUp(state, 'a')) });
    cluster.send('checkpoint');
    expect(primary.replica.checkpoint).toBeLessThan(primary.replica.applied);
    repair();
    expect(primary.replica.checkpoint).toBe(primary.replica.applied);
  });

  test.each(['a=2', 'b=2'])('a primary that stays stuck at %s hands over', (body) => {
    const machine = () => expanding((state) => body === 'b=2' && lookUp(state, 'a'));
    const { cluster, primary } = damaged({ machine });
    cluster.send(body);
    cluster.run(2_500);
    expect(cluster.primary.id).not.toBe(primary.id);
  });
});

describe('repair', () => {
  test('one finding of the scrub fetches all that a checkpoint lacks, each from a peer that has it', () => {
    const cluster = new PagedCluster();
    cluster.send('a=1', 'b=1', 'c=1', 'checkpoint');
    const [first, second, third] = cluster.nodes;
    for (const node of [first, second]) node.lose('a=1');
    for (const node of [first, third]) node.lose('b=1');
    first.post({ type: 'segments-damaged', ...first.replica.segments.base });
    cluster.run(50);
    expect(first.fetched.toSorted()).toEqual([nameOf('a=1'), nameOf('b=1')].sort());
  });

  test('a boot fetches a lost root', () => {
    const cluster = new PagedCluster();
    cluster.send('a=1', 'checkpoint');
    const { backup } = cluster;
    backup.segments.clear();
    backup.restart();
    cluster.run(100);
    expect([cluster.query('a', backup), backup.marks.includes('state-sync')]).toEqual([['a=1'], false]);
  });

  test('a segment that only an old state had never drops the current one', () => {
    const cluster = new PagedCluster({ count: 1 });
    cluster.send('a=1', 'checkpoint');
    for (let i = 0; i < 20; i++) {
      cluster.primary.post({ type: 'segment-lost', name: nameOf('a=0') });
      cluster.run(100);
    }
    expect(cluster.primary.marks).not.toContain('state-dropped-for-segment');
  });

  test.each([false, true])(
    'state sync follows if the peers have reclaimed the segment (one disk hangs: %s)',
    (hangs) => {
      const cluster = new PagedCluster({ interval: 1 });
      for (const body of ['a=1', 'b=1', 'b=2', 'b=3']) cluster.send(body);
      const { backup } = cluster;
      backup.lose('a=1');
      cluster.drops = ({ type }) => type === 'segments';
      for (let i = 2; i < 7; i++) cluster.send(`a=${i}`);
      cluster.drops = ({ type, from }) => hangs && type === 'segments' && from === cluster.primary.id;
      cluster.run(hangs ? 30_000 : 2_000);
      expect([cluster.query('a', backup), backup.marks.includes('checkpoint-installed')]).toEqual([['a=6'], true]);
    },
  );

  test('a sole voter rebuilds it from the older checkpoint, and shows no older state meanwhile', () => {
    const cluster = new PagedCluster({ count: 1 });
    cluster.send('b=1', 'checkpoint');
    for (let i = 0; i < 20; i++) cluster.send('c=1');
    cluster.send('a=1', 'checkpoint');
    const { primary } = cluster;
    primary.lose('a=1');
    primary.effects.length = 0;
    const replies = [...cluster.send('a=2')];
    const positions = new Set<number | undefined>();
    for (let ms = 0; ms < 1_500; ms++) {
      replies.push(...cluster.run(1));
      positions.add(trustedState(primary.replica)?.position);
    }
    expect([replies, primary.effects, primary.has('a=1')]).toEqual([['a=1'], ['a=2'], true]);
    expect([...positions]).toEqual([24, undefined, 25]);
  });

  test.each([false, true])('a sole voter that cannot rebuild it names it (after a restart: %s)', (restarts) => {
    const cluster = new PagedCluster({ count: 1, interval: 16 });
    cluster.send('a=1');
    for (let i = 0; i < 70; i++) cluster.send(`b=${i}`);
    const { primary } = cluster;
    if (restarts) primary.restart();
    cluster.run(100);
    primary.lose('a=1');
    cluster.query('a');
    expect(() => cluster.run(3_000)).toThrow(`segment ${nameOf('a=1')} is lost`);
  });
});

describe('state sync', () => {
  const keys = Array.from({ length: 200 }, (_, i) => `k${i}=1`);

  /** The backup has missed `keys`, and its peers have trimmed them. */
  function lagging() {
    const cluster = new PagedCluster({ interval: 4 });
    const { backup } = cluster;
    cluster.send('old=1', 'checkpoint');
    cluster.isolate(backup);
    for (let i = 0; i < keys.length; i += 20) cluster.send(...keys.slice(i, i + 20));
    const advance = (tag: string): void => {
      for (let i = 0; i < 100; i++) cluster.send(`a=${tag}${i}`);
    };
    advance('x');
    return { cluster, backup, advance };
  }

  test('fetches each missing segment once, in batches from both peers, also across a restart', () => {
    const { cluster, backup } = lagging();
    const senders: number[] = [];
    cluster.drops = ({ type, from }) => type === 'segments' && senders.push(from) > 4;
    cluster.run(400);
    expect([backup.fetched.length, new Set(senders).size]).toEqual([1 + 3 * 24, 2]);
    cluster.isolate(null);
    backup.restart();
    cluster.run(1_000);
    // The root and `a` are the other two.
    expect(backup.fetched).toHaveLength(keys.length + 2);
    expect([cluster.query('k7', backup), cluster.query('old', backup)]).toEqual([['k7=1'], ['old=1']]);
  });

  test.each([false, true])('outlasts many checkpoints (the peers drop its target: %s)', (isDropped) => {
    const { cluster, backup, advance } = lagging();
    let answers = 0;
    cluster.drops = ({ type }) => type === 'segments' && ++answers > 4;
    cluster.run(400);
    const { target } = backup.replica.stateSync.syncing;
    if (isDropped) cluster.isolate(backup);
    advance('y');
    advance('z');
    expect(cluster.nodes.some((node) => node !== backup && node.disk.checkpoints.has(target))).toBe(!isDropped);
    cluster.isolate(null);
    cluster.run(3_000);
    expect(cluster.query('a', backup)).toEqual(['a=z99']);
    expect(new Set(backup.fetched).size).toBe(backup.fetched.length);
  });

  test('the fetched state gets a new cache, and adopts no checkpoint of the state before it', () => {
    const cluster = new PagedCluster({ interval: 4 });
    const { backup } = cluster;
    const { states } = backup.replica.segments;
    backup.stalls = 'write-checkpoint';
    cluster.send('a=1', 'checkpoint');
    cluster.isolate(backup);
    for (let i = 0; i < 100; i++) cluster.send(`a=x${i}`);
    cluster.isolate(null);
    cluster.run(500);
    const write = vi.spyOn(backup.disk.checkpoints, 'write');
    backup.stalls = null;
    cluster.run(100);
    expect(write).not.toHaveBeenCalled();
    expect(backup.replica.segments.states).not.toBe(states);
    expect(backup.replica.segments.base).toEqual(cluster.primary.replica.segments.base);
    expect([backup.marks.includes('segments-adopted'), backup.has('a=1')]).toEqual([false, false]);
  });
});

describe('corrupt memory', () => {
  test('damage that a checkpoint finds leads to a rebuild', () => {
    let damagedId = -1;
    const report = (id: number) => {
      if (id !== damagedId) return undefined;
      damagedId = -1;
      return { damage: 'a row' };
    };
    const cluster = new PagedCluster({ machine: (id) => storing(() => report(id)) });
    const { backup } = cluster;
    damagedId = backup.id;
    cluster.send('a=1', 'checkpoint');
    const marks = backup.marks.filter((mark) => /memory|healed|adopted/.test(mark));
    expect(marks).toEqual(['memory-damaged', 'healed', 'segments-adopted']);
  });

  test.each([0, 1])('a boot replays nothing on a corrupt checkpoint, with peers %i checkpoints ahead', (ahead) => {
    const apply: typeof pagedMachine.apply = (state, request) => {
      if (state.position > 3) expect(lookUp(state, 'a')).toBe('a=1');
      return pagedMachine.apply(state, request);
    };
    const cluster = new PagedCluster({ machine: () => ({ apply }) });
    const { backup } = cluster;
    cluster.send('b=1', 'checkpoint');
    cluster.send('a=1');
    backup.replica.state.cells.get('a').place = 'a=corrupt';
    cluster.drops = ({ type }) => type === 'ping';
    cluster.send('checkpoint');
    cluster.isolate(backup);
    cluster.send(ahead > 0 ? 'checkpoint' : 'b=2');
    cluster.isolate(null);
    backup.restart();
    cluster.run(2_000);
    expect([cluster.query('a', backup), backup.replica.state.position]).toEqual([['a=1'], 5]);
  });
});
