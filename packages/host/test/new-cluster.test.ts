import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';

const newer = [{ type: 'CreateTenant', tenantId: 1, name: 'one', ifNotExists: true }] as const;

test('a command of protocol 2 waits briefly for the members of a new cluster, but not for an old member', () => {
  const starting = new Hosts({ absent: [2] });
  starting.send(newer, 1);
  expect(starting.replies()).toMatchObject([{ type: 'refused', refusal: { reason: 'recovering' } }]);
  starting.run(10_000);
  starting.send(newer, 1);
  expect(starting.replies()).toMatchObject([{ type: 'outcome' }]);

  const mixed = new Hosts({ old: [2] });
  mixed.send(newer);
  expect(mixed.replies()).toMatchObject([{ type: 'outcome' }]);
});
