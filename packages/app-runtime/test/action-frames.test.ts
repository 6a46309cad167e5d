import fc from 'fast-check';
import { expect, it } from 'vitest';
import { readActionRequest } from '../src/actions/action-connection.ts';

const head = { id: 1, tenantId: 7, name: 'mail' };
const frameOf = (changes: object, input = '"é"') => Buffer.from(`${JSON.stringify({ ...head, ...changes })}\n${input}`);

it('reads a call, and refuses one with an invalid member or too much input', () => {
  expect(readActionRequest(frameOf({}))).toEqual({ ...head, input: '"é"' });
  const frames = [{ tenantId: 0 }, { tenantId: 'all' }, { name: 'a b' }, { token: 5 }].map((changes) =>
    frameOf(changes),
  );
  for (const frame of [...frames, frameOf({}, 'x'.repeat(1_048_577))]) expect(readActionRequest(frame)).toBeNull();
});

it('reads a damaged frame as a valid call, or not at all', () => {
  const frame = frameOf({});
  const readsOrRefuses = (at: number, removed: number, added: Uint8Array) => {
    const read = readActionRequest(Buffer.concat([frame.subarray(0, at), added, frame.subarray(at + removed)]));
    return read === null || (read.tenantId > 0 && /^\w+$/.test(read.name));
  };
  const damage = [fc.nat(frame.length), fc.nat(3), fc.uint8Array({ maxLength: 2 })];
  fc.assert(fc.property(...damage, readsOrRefuses), { seed: 1, numRuns: 3000 });
});
