import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { logOf, missing, problemsOf, startTrouble, type Trouble, until, write } from '../disk/trouble-cluster.ts';
import { rot } from '../../../packages/drill/src/rig/rot.ts';

// One node alone, whose state cannot be read: nobody else has it.

const interval = 64;

let trouble: Trouble | undefined;
afterEach(async () => {
  await trouble?.close();
  trouble = undefined;
});

const directoryOf = ({ cluster }: Trouble): string => join(dirname(cluster.members[0]?.config ?? ''), 'node-0');

const checkpointsIn = (directory: string): readonly string[] =>
  readdirSync(directory).filter((file) => /^checkpoint-\d+\.ckp$/.test(file));

/** A node that has taken so many checkpoints, down, and those that it kept damaged. */
async function damaged(checkpoints: number): Promise<Trouble> {
  const grown = await startTrouble({ nodes: 1, settings: { checkpointInterval: interval } });
  trouble = grown;
  for (let id = 0; id < checkpoints * interval; id++) expect(await write(grown, id, id, { bytes: 10 })).toBe(null);
  const directory = directoryOf(grown);
  await until('the checkpoints', async () => (await grown.cluster.status(0))?.checkpoint === checkpoints * interval);
  // The log is let go of before the files of older ones are.
  await until('two at most', async () => checkpointsIn(directory).length === Math.min(2, checkpoints));
  await grown.cluster.signal(0, 'SIGKILL');
  for (const file of checkpointsIn(directory)) rot(join(directory, file));
  return grown;
}

test('its log is whole: it makes the state again of it, says so, and writes the checkpoint again', async () => {
  const node = await damaged(1);
  node.cluster.start(0);
  await until('it serves', async () => (await node.cluster.status(0))?.status === 'normal');
  expect(await missing(node)).toEqual([]);
  expect(logOf(node, 0)).toMatch(/rebuilding the state from the start of the log/);
  await until('the checkpoint is whole', async () => /a damaged checkpoint was repaired/.test(logOf(node, 0)));
  await node.cluster.signal(0, 'SIGTERM');
  expect(await problemsOf(directoryOf(node))).toEqual([]);
});

test('the log begins behind the older checkpoint: it stops, and says what is damaged and what can be done', async () => {
  const node = await damaged(3);
  node.cluster.start(0);
  await until('it ends', async () => node.cluster.pid(0) === undefined);
  expect(logOf(node, 0)).toMatch(
    new RegExp(
      `checkpoint at op ${3 * interval} and at op ${2 * interval}\\) .*is missing or damaged.*kimberlite restore`,
    ),
  );
});
