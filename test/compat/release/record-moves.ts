import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { ProcessCluster } from '@kimberlite/drill';
import type { KernelState, MoveStep } from '@kimberlite/kernel';
import { onTestFinished } from 'vitest';
import { packDirectory } from './fixtures.ts';
import { unwrap } from './frames.ts';
import { articles, library } from './library.ts';
import { clusterIdOf, moving, readTenant, type Side, sides } from './moves.ts';
import type { Recorder } from './recorder.ts';
import { traceReplay } from './replay.ts';

// Takes the steps of `tenant move` one by one, because the command cannot be stopped between two chosen ones.

/** Small enough to end a part within a table. */
const partBytes = 2_000;
/** Nothing listens there, so the fixtures name no port of the recording. */
const endpoints = ['ws://127.0.0.1:1'];

interface Cluster {
  readonly node: ProcessCluster;
  readonly db: Database;
  readonly data: string;
}

async function open(recorder: Recorder, directory: string, side: Side): Promise<Cluster> {
  const { build, fixtures } = recorder;
  const settings = { clusterId: clusterIdOf(fixtures, side) };
  const node = await ProcessCluster.create({ bin: build.bin, nodes: 1, directory: join(directory, side), settings });
  onTestFinished(() => node.close());
  await recorder.start(node);
  const db = await build.load('client/index').connect({ endpoints: node.endpoints });
  return { node, db, data: join(directory, side, 'node-0') };
}

const send = ({ db }: Cluster, tenantId: number, step: MoveStep) =>
  db.exec({ type: 'MoveTenant', tenantId, move: String(tenantId).repeat(32), ...step });

/** Copies a tenant from a state of the source, and goes on as far as `moving` says. */
async function advance(
  { build, fixtures }: Recorder,
  source: Cluster,
  target: Cluster,
  state: KernelState,
  tenantId: number,
) {
  const receive = { step: 'receive', cluster: clusterIdOf(fixtures, 'source'), endpoints } as const;
  const { position: copy } = await send(target, tenantId, receive);
  const read = (cursor: string | null) =>
    unwrap(build.load('kernel/index').readPart(state, tenantId, cursor, partBytes));
  let last = read(null);
  for (let parts = 1; ; parts++, last = read(last.cursor)) {
    await send(target, tenantId, { step: 'store', copy, part: last.part });
    if (last.isCurrent || (tenantId <= moving.toAbort && parts === 2)) break;
  }
  await send(source, tenantId, { step: 'confirm', cursor: last.cursor });
  if (tenantId < moving.released) return;
  const digest = String(last.digest);
  await send(source, tenantId, { step: 'fence', forMs: 1000 });
  const { position, timestamp } = await send(source, tenantId, { step: 'release', copy, digest });
  if (tenantId === moving.released) return;
  await send(target, tenantId, { step: 'activate', copy, digest, position, timestamp });
  await send(source, tenantId, { step: 'finish' });
}

/** Changes rows that have been copied and rows that have not. */
async function change({ db }: Cluster, round: number): Promise<void> {
  for (const tenantId of [moving.partlyCopied, moving.toAbort, moving.behind]) {
    const table = db.tenant(tenantId).table('articles');
    await table.update({ id: round }, { title: `Grüner tea ${round}` });
    await table.delete({ id: 38 + round });
    await table.insertMany(articles(100 * round, 2));
  }
}

/**
 * Records two clusters that are killed during several moves. Their checkpoints and the logs after them both hold parts
 * of those.
 */
export async function recordMoves(recorder: Recorder, directory: string): Promise<void> {
  const [source, target] = [await open(recorder, directory, 'source'), await open(recorder, directory, 'target')];
  const tenants = Object.values(moving);
  const expected = new Map<number, string>();
  await source.db.exec({ type: 'RevokeTokens', subject: 'ada' });
  await source.db.exec({ type: 'RevokeTokens', tokenId: 'lost', expiresAt: '2200-01-01' });
  for (const tenantId of tenants) {
    for (const command of library(tenantId, 40)) await source.db.exec(command);
    expected.set(tenantId, await readTenant(source.db, tenantId));
    await send(source, tenantId, { step: 'begin', cluster: clusterIdOf(recorder.fixtures, 'target'), endpoints });
  }
  recorder.cli('backup', source.data, join(directory, 'backup'));
  const { state } = await traceReplay(recorder.build, join(directory, 'backup'));
  for (const tenantId of tenants.filter((each) => each !== moving.behind))
    await advance(recorder, source, target, state, tenantId);
  await change(source, 1);
  for (const { node } of [source, target]) await recorder.checkpoint(node);
  await advance(recorder, source, target, state, moving.behind);
  await change(source, 2);
  for (const tenantId of tenants.filter((each) => each < moving.released))
    expected.set(tenantId, await readTenant(source.db, tenantId));
  recorder.writeLines('move-rows.txt', [...expected.values()]);
  for (const [i, { node, db, data }] of [source, target].entries()) {
    await db.close();
    await node.signal(0, 'SIGKILL');
    recorder.write(`move-${sides[i]}.txt`, packDirectory(data));
    recorder.write(`move-${sides[i]}-verify.txt`, recorder.cli('verify', data, '--json'));
  }
}
