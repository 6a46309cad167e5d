import { expect, test } from 'vitest';
import { Hosts } from './hosts.ts';
import { hasher } from '../../log/test/harness.ts';

// Nodes of different releases must find the same session for a client.
test('the identity in a client id is that of release 0.6.0, unless the token lists topics', () => {
  const { access } = new Hosts({ count: 1 }).host();
  const claimed = 'c'.repeat(32);
  for (const [connection, [grant, identity]] of [
    [{ subject: 'ada' }, '[null,1,"ada"]'],
    [{}, '[null,1,["read",null]]'],
    [{ tables: ['b', 'a'] }, '[null,1,["read",["a","b"]]]'],
    [{ tables: [], topics: ['t'] }, '[null,1,["read",[],["t"]]]'],
  ].entries()) {
    const caller = { role: 'read', tenantId: 1, tables: null, subject: null, issuer: null, ...grant };
    access.authenticated(10 + connection, { caller, isVerified: true });
    expect(access.ownClientId(10 + connection, claimed), identity).toBe(hasher(Buffer.from(claimed + identity)));
  }
});
