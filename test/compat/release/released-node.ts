import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { type ClusterOptions, createCluster, type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';
import { type Fixtures, unpackDirectory } from './fixtures.ts';

/**
 * An hour after the recording, in microseconds since 1970. Idempotency keys last a day, so a later clock would lose
 * them.
 */
export function openedAtUs(fixtures: Fixtures): number {
  const timestamps = fixtures.text('changes.txt').match(/(?<="timestamp":)\d+/g) ?? [];
  return Math.max(...timestamps.map(Number)) + 3_600_000_000;
}

/**
 * An environment whose clock shows `nowMs` at this moment. Libraries check tokens and sessions against `new Date()`.
 */
export function clockFrom(nowMs: number): Record<string, string> {
  const clock = `const { now } = Date;
    const shifted = (Date.now = () => now() + ${nowMs - Date.now()});
    globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
      construct: (real, given, target) => Reflect.construct(real, given.length > 0 ? given : [shifted()], target),
    });`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(clock)}` };
}

/** An environment whose clock starts at `openedAtUs`, so that a test does not depend on the age of the fixtures. */
export function recordedClock(fixtures: Fixtures): () => Record<string, string> {
  const environment = clockFrom(Math.ceil(openedAtUs(fixtures) / 1000));
  return () => environment;
}

/** A stopped node of the current build on a released data directory, with the `recordedClock`. */
export async function releasedNode(
  fixtures: Fixtures,
  name: string,
  settings: ClusterOptions['settings'],
): Promise<TestCluster> {
  const node = await createCluster({ nodes: 1, settings, environment: recordedClock(fixtures) });
  unpackDirectory(fixtures.text(name), join(node.directory, 'node-0'));
  return node;
}

export async function start(node: TestCluster): Promise<void> {
  node.startAll();
  await until(
    'the newest version is in force',
    async () => (await node.status(0))?.versionInForce === protocolVersion,
    180_000,
  );
}
