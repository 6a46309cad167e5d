import { action, defineFunctions, z } from '@kimberlite/functions';
import { expect, onTestFinished, test } from 'vitest';
import { NodeActions } from '../src/actions/node-actions.ts';
import { quietMetrics } from '../../node/test/records.ts';

test.each([
  [undefined, true],
  ['own', false],
])('with startedActionsProcess %s, sharing the process of the routes is %s', (startedActionsProcess, isShared) => {
  const actions = new NodeActions({ config: { startedActionsProcess }, metrics: quietMetrics() });
  onTestFinished(() => actions.stop(0));
  expect(actions.port.runs.supervisor === actions.runs.supervisor).toBe(isShared);
});

test.each([
  [undefined, [true, false, true]],
  ['own', [true, true, true]],
  ['shared', [false, false, false]],
])(
  'with startedActionsProcess %s, a change of edition gives own processes %j, and ends no attempt',
  async (startedActionsProcess, expected) => {
    let follower;
    const functions = { follow: (given) => (follower = given), observe: () => {} };
    const actions = new NodeActions({ config: { startedActionsProcess }, functions, metrics: quietMetrics() });
    onTestFinished(() => actions.stop(0));
    actions.start();
    const mail = action(z.any(), async () => {});
    const ends = [];
    const found = ['0.6', undefined, '0.6'].map((edition) => {
      follower.use({ functions: defineFunctions({ mail }, { edition }) });
      ends.push(new Promise((done) => actions.port.run({ name: 'mail', input: '1' }, done)));
      return actions.port.runs !== actions.runs;
    });
    expect([found, await Promise.all(ends)]).toEqual([expected, ends.map(() => ({ type: 'ok' }))]);
  },
);
