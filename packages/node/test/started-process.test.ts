import { expect, onTestFinished, test } from 'vitest';
import { NodeActions } from '../src/actions/node-actions.ts';
import { quietMetrics } from './records.ts';

test.each([
  [undefined, true],
  ['own', false],
])('with startedActionsProcess %s, sharing the process of the routes is %s', (startedActionsProcess, isShared) => {
  const actions = new NodeActions({ config: { startedActionsProcess }, metrics: quietMetrics() });
  onTestFinished(() => actions.stop(0));
  expect(actions.port.runs.supervisor === actions.runs.supervisor).toBe(isShared);
});
