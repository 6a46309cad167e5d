import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { readPart } from '../../src/move/read-part.ts';
import { isRevoked } from '../../src/state/revocations.ts';
import { commands } from '../arbitrary.ts';
import { someCommand } from '../histories/commands.ts';
import { Draw } from '../histories/draw.ts';
import { emptyStart, History } from '../histories/history.ts';
import { Copying, newSource, Side, valuesOf } from './copying.ts';

// With these limits, short histories have builds in slices, trimmed changes, evicted outcomes and a full journal.
vi.mock('../../../language/src/limits/limits.ts', async (original) => ({
  ...(await original<object>()),
  workRowsMax: 2,
  workRowsPerCommand: 1,
  changeChunkBytes: 900,
  changeBytesPerTenantDefault: 3_000,
  idempotencyWindowDefault: 3,
  idempotencyAgeMaxUs: 30_000,
  moveTableBytesMax: 1_500,
}));

const seed = Number(process.env['PROPERTY_SEED'] ?? 1);
const times = Number(process.env['PROPERTY_TIMES'] ?? 1);
const timeout = times * 60_000;

function disturb(copying: Copying, draw: Draw) {
  const side = draw.oneOf([copying.source, copying.target]);
  side.readsBeforeFailure = draw.below(6);
  if (draw.chance(0.2)) for (let i = draw.below(5); i >= 0; i--) copying.next(draw.oneOf([1, 1, 200, 1_000, 50_000]));
  if (draw.chance(0.1)) copying.confirm();
  if (draw.chance(0.03)) copying.source.do('SetRetention', { retainBytes: draw.oneOf([0, 4_000, 10_000]) });
  if (draw.chance(0.05)) side.check();
}

test('a tenant moves there and back while its rows and schema change', { timeout }, () => {
  const moved = fc.property(fc.noShrink(fc.noBias(fc.nat())), (drawSeed) => {
    const draw = new Draw(drawSeed);
    const sides = [new Side(new History(emptyStart(), drawSeed, 60).last), new Side()];
    for (const [source, target] of [sides, [...sides].reverse()]) {
      const copying = new Copying(source, target);
      for (let i = 0; i < 80; i++) {
        source.try(someCommand(draw, source.state));
        disturb(copying, draw);
      }
      copying.finish();
    }
  });
  fc.assert(moved, { seed, numRuns: 5 * times, endOnFailure: true });
});

test('a tenant moves under every kind of command', { timeout }, () => {
  const moved = fc.property(commands(150), fc.nat(), (list, drawSeed) => {
    const draw = new Draw(drawSeed);
    const source = newSource();
    const rest = list.filter(({ type }) => !['DeleteTenant', 'MoveTenant', 'FreezeTenant'].includes(type));
    for (const command of rest.splice(0, draw.below(40))) source.apply(command);
    const copying = new Copying(source);
    for (const command of rest) {
      source.apply(command);
      disturb(copying, draw);
    }
    copying.finish();
    const revoked = ({ state }) =>
      valuesOf(source.state.revocations.entries).flatMap(({ cells: [kind, value, revokedAt] }) =>
        [-1, 1].map((ms) => {
          const token = { tokenId: null, subject: null, [kind]: value, tenantId: 1 };
          return isRevoked(state, { issuedAtMs: revokedAt / 1000 + ms, ...token });
        }),
      );
    expect(revoked(copying.target)).toEqual(revoked(source));
  });
  fc.assert(moved, { seed, numRuns: 15 * times, endOnFailure: true });
});

function damaged(draw: Draw, bytes: Uint8Array): Uint8Array {
  const [copy, at] = [[...bytes], draw.below(bytes.length)];
  draw.weighted<unknown>([
    [6, () => (copy[at] ^= 1 << draw.below(8))],
    [3, () => (copy[at] = draw.oneOf([0, 1, 2, 3, 6, 8, 9, 13, 255]))],
    [1, () => copy.splice(at, 1 + draw.below(20))],
    [1, () => copy.splice(at)],
  ]);
  return Uint8Array.from(copy);
}

test('a damaged part or cursor is rejected without a trace, or leaves a sound state', { timeout }, () => {
  const draw = new Draw(seed);
  const counts = { stored: 0, rejected: 0 };
  for (let run = 0; run < 2 * times; run++) {
    const source = new Side(new History(emptyStart(), draw.below(1e9), 50).last);
    source.do('RevokeTokens', { subject: 'a' });
    const copying = new Copying(source);
    const { target } = copying;
    copying.catchUp(1_500, () => {
      source.try(someCommand(draw, source.state));
      const [{ part, cursor }, { state }] = [copying.read(1_500), target];
      for (let i = 0; i < 30; i++) {
        const outcome = copying.tryStore(damaged(draw, part));
        counts[outcome.ok ? 'stored' : 'rejected'] += 1;
        if (outcome.ok) target.reloaded().check();
        else expect([outcome.error.code, target.state.digest]).toEqual(['MoveConflict', state.digest]);
        target.state = state;
        const other = Buffer.from(damaged(draw, Buffer.from(cursor, 'hex'))).toString(i === 0 ? 'latin1' : 'hex');
        const read = readPart(source.state, 1, other, 500);
        if (!read.ok) expect(['MoveConflict', 'StateTransitionFailed']).toContain(read.error.code);
      }
    });
    copying.finish();
  }
  expect(Math.min(counts.stored, counts.rejected)).toBeGreaterThan(10);
});
