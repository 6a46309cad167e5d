import { expect, test } from 'vitest';
import { isRevoked } from '../../src/index.ts';
import { validateInVersion } from '../../../language/src/validation/validate.ts';
import { Copying, newSource, Side, valuesOf } from './copying.ts';

/** The tenants for which the subject's old token is revoked. */
const revokedFor = ({ state }: Side, subject: string, issuedAtMs = 1) =>
  [1, 2, 'all'].filter((tenantId) => isRevoked(state, { tokenId: null, subject, issuedAtMs, tenantId }));

const entriesOf = ({ state }: Side) => valuesOf(state.revocations.entries);

function sourceWith(...subjects: string[]) {
  const source = newSource();
  for (const subject of subjects) source.do('RevokeTokens', { subject });
  return source;
}

test('a subject can be revoked for one tenant, while that is served here', () => {
  const source = newSource();
  source.do('RevokeTokens', { subject: 'ada', forTenant: 2 });
  expect([revokedFor(source, 'ada'), revokedFor(source, 'bob'), revokedFor(source, 'ada', 1e6)]).toEqual([
    [2, 'all'],
    [],
    [],
  ]);
  const command = { type: 'RevokeTokens', subject: 'ada', forTenant: 1 };
  new Copying(source).finish();
  expect(source.try(command).error.code).toBe('TenantMoved');
  expect([4, 5].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
  for (const wrong of [{ forTenant: 0 }, { forTenant: '1' }, { subject: undefined, tokenId: 'a' }])
    expect(validateInVersion({ ...command, ...wrong }, 5).error.message).toContain('forTenant');
});

test("a move leaves other tenants' revocations behind, and applies the rest only to its own tenant", () => {
  const source = sourceWith('everywhere');
  source.do('RevokeTokens', { subject: 'own', forTenant: 1 });
  source.do('RevokeTokens', { subject: 'other', forTenant: 2 });
  let side = source;
  for (const target of [new Side(), new Side()]) {
    new Copying(side, target).finish();
    expect(['everywhere', 'own', 'other'].map((it) => revokedFor(target, it))).toEqual([[1, 'all'], [1, 'all'], []]);
    expect([revokedFor(target, 'own', 1e6), entriesOf(target).length]).toEqual([[], 2]);
    side = target;
  }
});

test('no part or cursor names a subject, and a pass survives the renewal of its next entry', () => {
  const subjects = ['a', 'b', 'c', 'd'].map((name) => `${name}@example.com`);
  const copying = new Copying(sourceWith(...subjects));
  for (let isCurrent = false; !isCurrent;) {
    const read = copying.next(1);
    const sent = Buffer.concat([read.part, Buffer.from(read.cursor, 'hex')]);
    expect(sent.includes('example.com')).toBe(false);
    if (copying.parts === 2) copying.source.do('RevokeTokens', { subject: subjects[2] });
    ({ isCurrent } = read);
  }
  copying.finish();
  for (const subject of subjects) expect(revokedFor(copying.target, subject)).toEqual([1, 'all']);
});

test.each([true, false])(
  'a move that began under protocol 4 ends after the upgrade; new command: %s',
  (hidesSubjects) => {
    const copying = new Copying(sourceWith('a', 'b', 'c', 'd'));
    const { target } = copying;
    [copying.hidesSubjects, target.version] = [false, 4];
    while (entriesOf(target).length < 2) copying.next(1);
    [copying.hidesSubjects, target.version] = [hidesSubjects, 5];
    copying.finish();
    expect(['a', 'b', 'c', 'd'].map((subject) => revokedFor(target, subject))).toEqual([
      [1, 2, 'all'],
      [1, 2, 'all'],
      [1, 'all'],
      [1, 'all'],
    ]);
  },
);

test('a target under protocol 4 rejects a hash', () => {
  const copying = new Copying(sourceWith('a'));
  copying.target.version = 4;
  expect(copying.tryStore(copying.read().part).ok).toBe(false);
});
