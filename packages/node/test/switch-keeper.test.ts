import { expect, test } from 'vitest';
import { SwitchKeeper } from '../src/moves/switch-keeper.ts';

const release = { tenantId: 7, move: 'm', copy: 3, digest: 'd', position: 9, timestamp: 1 };
const arriving = { phase: 'arriving', move: 'm', copy: 3, cluster: 'source', arrival: null };
const released = { cluster: 'source', report: { phase: 'released', to: 'target', release } };

/** The phase that the target reports, and the steps that it takes. */
async function answer({ sender = released, record = arriving, commits = true }) {
  const steps = [];
  const keeper = new SwitchKeeper({
    cluster: 'target',
    fleet: { senderOf: () => sender, recordOf: () => record, sign: ({ report }) => report.phase },
    takeStep: async ({ step }) => steps.push(step) > 0 && commits,
  });
  return [await keeper.answer({ headers: {} }), steps];
}

test('the target reports an arrival only once the activation has committed', async () => {
  expect(await answer({})).toEqual(['arrived', ['activate']]);
  expect(await answer({ commits: false })).toEqual([null, ['activate']]);
  expect(await answer({ record: { ...arriving, phase: 'discarded' } })).toEqual(['discarded', []]);
});

test.each([
  ['has no valid proof', { sender: null }],
  ['has the proof of a forwarded request', { sender: { cluster: 'source' } }],
  ['comes from a restore of the source', { sender: { ...released, cluster: 'restored' } }],
  ['is meant for another cluster', { sender: { ...released, report: { ...released.report, to: 'other' } } }],
  ['reports no release', { sender: { ...released, report: { ...released.report, phase: 'arrived' } } }],
  ['names another copy than the discarded one', { record: { ...arriving, phase: 'discarded', copy: null } }],
  ['names another move', { record: { ...arriving, move: 'later' } }],
])('the target ignores a request that %s', async (_, given) => {
  expect(await answer(given)).toEqual([null, []]);
});
