import { protocolVersion } from '@kimberlite/base';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { drawUpgradePath, Releases } from '../src/environment/releases.ts';
import { Scheduler } from '../src/environment/scheduler.ts';
import { runSeed } from '../src/run.ts';
import { simulate } from '../src/entry.ts';
import { faultKinds } from '../src/options.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { sample } from './sample.ts';

describe('determinism', () => {
  test('the same seed gives the same trace hash and the same numbers', () => {
    const once = runSeed(11, { nodes: 3, seconds: 2 }, platformHasher);
    const again = runSeed(11, { nodes: 3, seconds: 2 }, platformHasher);
    expect(once.failure).toBeNull();
    expect(again.traceHash).toBe(once.traceHash);
    expect(again.stats).toEqual(once.stats);
    expect(runSeed(12, { nodes: 3, seconds: 2 }, platformHasher).traceHash).not.toBe(once.traceHash);
  });

  test.each(sample([14, 15, 16], 1))(
    'the plan and the list of faults of seed %i give the same run, without drawing any',
    (seed) => {
      const drawn = runSeed(seed, { actions: false }, platformHasher);
      const pinned = JSON.parse(JSON.stringify({ plan: drawn.plan, script: drawn.script }));
      const replayed = runSeed(seed, pinned, platformHasher);
      expect(drawn.script.length).toBeGreaterThan(1);
      expect(drawn.script.at(-1)?.kind).toBe('calm');
      expect(replayed.traceHash).toBe(drawn.traceHash);
      expect(replayed.script).toEqual(drawn.script);
      expect(replayed.stats).toEqual(drawn.stats);
      const [first] = drawn.script;
      const fewer = runSeed(seed, { ...pinned, script: drawn.script.slice(0, 2) }, platformHasher);
      expect(first).toBeDefined();
      expect(fewer.traceHash).not.toBe(drawn.traceHash);
      expect(fewer.failure?.kind ?? 'hollow').toBe('hollow');
    },
    240_000,
  );

  test('keeping the trace does not change the run, and its lines describe the events', () => {
    const plain = runSeed(13, { nodes: 3, seconds: 2, faults: ['crash'] }, platformHasher);
    const kept = runSeed(13, { nodes: 3, seconds: 2, faults: ['crash'], recordTrace: true }, platformHasher);
    expect(kept.traceHash).toBe(plain.traceHash);
    expect(kept.trace.some((line) => line.includes(' fault crash: replica '))).toBe(true);
    expect(plain.trace).toHaveLength(0);
  });
});

// Every kind of fault by itself, on the group size where it matters; swarms draw mixtures of them.
test.each(faultKinds)('a cluster outlives %s', (kind) => {
  const result = runSeed(21, { nodes: 3, seconds: 2, faults: [kind] }, platformHasher);
  expect(result.failure).toBeNull();
  expect(result.stats.faults[kind]).toBeGreaterThan(0);
  expect(result.stats.acknowledged).toBeGreaterThan(30);
});

test.each([1, 5])('a group of %i survives a crash of all replicas', (nodes) => {
  const result = runSeed(31, { nodes, seconds: 2, faults: ['crash-all', 'crash-mid-turn'] }, platformHasher);
  expect(result.failure).toBeNull();
  expect(result.stats.crashes).toBeGreaterThan(nodes);
});

test('a cluster with too little load fails as hollow, not as unresponsive', () => {
  const { plan } = runSeed(1, { nodes: 1, faults: [], seconds: 1 }, platformHasher);
  const failureOf = (acknowledgedMin: number) => {
    const quiet = { ...plan, acknowledgedMin, simulatedSecondsMin: 0, patienceSeconds: 5 };
    const workload = { ...plan.workload, thinkUs: 10_000_000 };
    return runSeed(1, { plan: { ...quiet, workload }, script: [{ kind: 'calm', atUs: 0 }] }, platformHasher).failure;
  };
  expect(failureOf(200)).toMatchObject({ kind: 'hollow', message: expect.stringContaining('too few calls') });
  // A shrunk run has no minimum of acknowledged commands.
  expect(failureOf(0)).toBeNull();
});

test('a log that was upgraded to a newer protocol version replays as the newest release would', () => {
  // With a single node no replica starts late, so only the checker replays the log.
  expect(runSeed(1, { nodes: 1, seconds: 1, faults: ['upgrade'] }, platformHasher).failure).toBeNull();
});

const olderVersions = Array.from({ length: protocolVersion - 1 }, (_, i) => i + 1);

const direct = olderVersions.toReversed().map((startVersion) => ({ startVersion, upgradesVia: [] }));
const upgradePaths = sample([{ startVersion: 1, upgradesVia: [2] }, ...direct], 2);

test.each(upgradePaths)('a cluster at version $startVersion is upgraded under load via $upgradesVia', (path) => {
  const upgrades = Array.from(
    { length: 3 * (1 + path.upgradesVia.length) },
    (_, i) => ({ kind: 'upgrade', atUs: 400_000 * (i + 1), replica: i % 3, forUs: 50_000 }) as const,
  );
  const script = [...upgrades, { kind: 'calm', atUs: 2_900_000 } as const];
  const { compareInForce } = Releases.prototype;
  const compared = vi.spyOn(Releases.prototype, 'compareInForce');
  const seen = new Set<number>();
  onTestFinished(() => compared.mockRestore());
  compared.mockImplementation(function (this: Releases, replica) {
    seen.add(replica.versions.inForce);
    return compareInForce.call(this, replica);
  });
  expect(runSeed(1, { nodes: 3, faults: ['upgrade'], seconds: 3, script, ...path }, platformHasher).failure).toBeNull();
  expect([...seen]).toEqual([...new Set([1, path.startVersion, ...path.upgradesVia, protocolVersion])]);
});

test('the seed chooses among all upgrade paths', () => {
  const paths = Array.from({ length: 32 * 2 ** protocolVersion }, (_, seed) =>
    drawUpgradePath(new Scheduler(seed).random('releases')).join(),
  );
  const all: string[] = [];
  for (const version of olderVersions.map(String)) all.push(version, ...all.map((path) => `${path},${version}`));
  expect(new Set(paths)).toEqual(new Set(all));
});

test('a machine that joins after an upgrade runs a release that supports the new version', () => {
  const upgrade = (replica: number) => ({ kind: 'upgrade', atUs: 400_000 * replica, replica, forUs: 50_000 }) as const;
  const joins = { kind: 'change-members', atUs: 2_000_000, joins: 3, leaves: null } as const;
  const script = [upgrade(0), upgrade(1), upgrade(2), joins, { kind: 'calm', atUs: 2_500_000 } as const];
  const result = runSeed(1, { nodes: 3, faults: ['upgrade', 'change-members'], seconds: 3, script }, platformHasher);
  expect(result.failure).toBeNull();
  expect(result.stats.marks).toContain('upgrade-proposed');
  expect(result.stateHashes).toHaveLength(4);
});

test('a campaign of many seeds gives one report', async () => {
  const progress: number[] = [];
  const report = await simulate({
    seed: 1000,
    runs: 3,
    nodes: 3,
    hasher: platformHasher,
    onProgress: ({ runs }) => progress.push(runs),
  });
  expect(report.failures).toEqual([]);
  expect(report).toMatchObject({ runs: 3, passed: 3 });
  expect(report.traceHash).toMatch(/^[0-9a-f]{16}$/);
  expect(report.simulatedSeconds).toBeGreaterThan(10);
  expect(progress).toEqual([1, 2, 3]);
  const aborted = await simulate({ seed: 1, runs: 3, signal: { aborted: true } });
  expect(aborted.runs).toBe(0);
});
