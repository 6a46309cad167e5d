import { expect, test } from 'vitest';
import { type MemberChange } from '../src/index.ts';
import { optionsFor, Walk } from './walk.ts';

// A replica number is reassigned while its previous machine is down and does not know that it was removed.

const quiet = { drop: 0, duplicate: 0, crashEvery: 0, cutEvery: 0, pauseEvery: 0, loseEvery: 0, changeEvery: 0 };
const calm = { ...quiet, flipEvery: 0, rot: 0, crashAll: 0, ambush: 0, upgrades: false as const };

test.each([1, 2, 3])('a replaced machine that returns is notified and stops (%i)', (seed) => {
  const sizes = { replicas: 4, clients: 2, requestsPerClient: 60, troubleSeconds: 8, checkpointInterval: 8 };
  const walk = new Walk({ ...optionsFor(seed), ...calm, ...sizes });
  const at = (seconds: number, act: () => void): void => walk.agenda.add(walk.nowUs + seconds * 1e6, act);
  const changeAt = (seconds: number, change: MemberChange): void => at(seconds, () => walk.change(change));
  const [before] = walk.nodes.slice(3);
  if (before === undefined) throw new Error('a fourth machine');
  at(0.5, () => walk.crash(before, 6_000_000));
  changeAt(2, { type: 'remove', replica: 3 });
  changeAt(3, { type: 'add', replica: 3, address: 'elsewhere:1' });
  changeAt(4, { type: 'promote', replica: 3 });
  walk.run();
  expect(walk.nodes[3]).not.toBe(before);
  expect(walk.group().voters).toContain(3);
  expect(before.gone).toBe(true);
});
