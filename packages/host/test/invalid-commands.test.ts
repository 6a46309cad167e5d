import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

test.each([
  [1, undefined],
  [3, undefined],
  [4, 1],
])('a client of version %i learns which command is invalid, in a form that it can parse', (version, index) => {
  const hosts = new Hosts();
  hosts.connect(version);
  hosts.send([1, -1].map((tenantId) => ({ type: 'DeleteTenant', tenantId })));
  const [reply] = hosts.replies();
  const refusal = reply?.type === 'refused' ? reply.refusal : expect.unreachable();
  expect([refusal.message, refusal.command]).toEqual([expect.stringMatching(/^command 2: /), index]);
});
