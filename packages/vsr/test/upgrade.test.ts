import { describeVersions, type VersionRange } from '@kimberlite/base';
import { describe, expect, test } from 'vitest';
import { membersOf, whyNotSpoken } from '../src/index.ts';
import { calm, everyUpgrade, optionsFor, Walk } from './walk.ts';

const operated = {
  ...optionsFor(1),
  ...calm,
  replicas: 3,
  clients: 2,
  requestsPerClient: 60,
  troubleSeconds: 5,
  calmSeconds: 30,
};

describe.each(everyUpgrade)('the version in force, from $older.newest to $newer.newest', ({ older, newer }) => {
  const [from, to] = [older.newest, newer.newest];

  /** A walk whose operator upgrades at given times. */
  class Operated extends Walk {
    readonly installed = new Map<number, VersionRange>();

    constructor(acts: readonly (readonly [atSeconds: number, act: (walk: Operated) => unknown])[]) {
      super({ ...operated, upgrades: { older, newer } });
      for (const [at, act] of acts) this.agenda.add(this.nowUs + at * 1e6, () => act(this));
    }
    override rangeFor(node: Walk['nodes'][number]): VersionRange {
      return this.installed.get(node.id) ?? (this.trouble ? older : newer);
    }
    install(id: number, range = newer): void {
      this.installed.set(id, range);
      const node = this.nodes[id];
      if (node === undefined) throw new Error(`no machine ${id}`);
      this.crash(node, 50_000);
    }
    forces(): number[] {
      return this.nodes.map(({ replica }) => replica?.versions.inForce ?? 0);
    }
  }

  test('rises by itself when the last of three replicas has the newer release, and not before', () => {
    const seen: number[][] = [];
    const look = (walk: Operated): void => void seen.push(walk.forces());
    const walk = new Operated([
      [1, (w) => w.install(0)],
      [2, look],
      [2, (w) => w.install(1)],
      [3, look],
      [3, (w) => w.install(2)],
      [4.5, look],
    ]);
    walk.run();
    expect(seen).toEqual([
      [from, from, from],
      [from, from, from],
      [to, to, to],
    ]);
    expect(walk.nodes.map(({ disk }) => disk.superblock.versionInForce)).toEqual([to, to, to]);
    // A cluster is founded in version 1, so a later release has already raised the version once.
    expect(walk.marks.get('upgrade-proposed')).toBe(from === 1 ? 1 : 2);
  });

  test('does not rise while a member is silent, whatever version it reported before', () => {
    const seen: number[][] = [];
    const walk = new Operated([
      [1, (w) => w.install(0)],
      [1, (w) => w.install(1)],
      // It goes down before it has the newer release.
      [1, (w) => w.nodes[2] !== undefined && w.crash(w.nodes[2], 3_000_000)],
      [3.9, (w) => seen.push(w.forces())],
    ]);
    walk.installed.set(2, older);
    expect(() => walk.run()).toThrow(/no calm/);
    expect(seen).toEqual([[from, from, 0]]);
    expect(walk.forces()).toEqual([from, from, from]);
  });

  test('a standby of the older release holds it back', () => {
    const seen: number[][] = [];
    const add = { type: 'add', replica: 3, address: 'machine:3' } as const;
    const walk = new Operated([
      [0.5, (w) => w.change(add)],
      [1.5, (w) => w.install(0)],
      [1.5, (w) => w.install(1)],
      [1.5, (w) => w.install(2)],
      [3.5, (w) => expect(membersOf(w.group())).toContain(3)],
      [3.5, (w) => seen.push(w.forces())],
      [3.5, (w) => w.install(3)],
      [4.9, (w) => seen.push(w.forces())],
    ]);
    walk.run();
    expect(seen).toEqual([
      [from, from, from, from],
      [to, to, to, to],
    ]);
  });

  test('an older release stops once it is in force, and says what to install', () => {
    const walk = new Operated([
      [0.5, (w) => w.install(0)],
      [0.5, (w) => w.install(1)],
      [0.5, (w) => w.install(2)],
      [3, (w) => expect(w.forces()).toEqual([to, to, to])],
      [3, (w) => w.install(1, older)],
    ]);
    expect(() => walk.run()).toThrow(
      new RegExp(
        `version ${to} is in force in this cluster, .* supports ${describeVersions(older)}; install a newer release`,
      ),
    );
  });
});

test('a release that skips versions is told to install an intermediate one first', () => {
  expect(whyNotSpoken({ oldest: 3, newest: 4 }, 1)).toMatch(
    /first install an intermediate release that supports 1 and 3/,
  );
  expect(whyNotSpoken({ oldest: 1, newest: 2 }, 1)).toBe(null);
});
