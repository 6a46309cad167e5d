import { expect, it, vi } from 'vitest';
import { run } from '../src/assembly/lifecycle.ts';

/** Has these members. Any other is a function that does nothing, and has members of that kind. */
const stub = (members = {}) =>
  new Proxy(() => {}, { get: (_, name) => (name in members ? members[name] : name === 'then' ? undefined : stub()) });

it('a stop whose started actions and handover have used up their time does not wait a third time', async () => {
  const stopActions = vi.fn();
  const node = stub({
    stopping: undefined,
    hasTestClock: false,
    settings: { current: { stopGraceMs: 100 } },
    config: { replica: 0, replicas: [] },
    urls: () => ({}),
    members: () => [0, 1, 2],
    failed: new Promise(() => {}),
    host: stub({ actions: stub({ unfinished: 1 }), checkpointBeforeStop: () => ({ isPending: false }) }),
    appActions: stub({ stop: stopActions }),
  });
  await run(node).stop();
  expect(stopActions.mock.calls[0][0]).toBeLessThan(50);
});
