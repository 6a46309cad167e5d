import { fc, test } from '@fast-check/vitest';
import { crc32 } from '@kimberlite/base';
import { expect } from 'vitest';
import { sealFrame } from '../src/frame.ts';
import { claimsPerFrameMax, createCodec, frameHeaderBytes, isPresenceFrame } from '../src/index.ts';

const codec = createCodec();
const claims = [
  ['1/room', 'a', 1, 'ada', '{"x":1}'],
  ['1/room', 'b', 2, 'bob', null],
];

test('claims keep the bytes of protocol version 7', () => {
  const frame = codec.encodePeerPresence(claims, 7);
  expect(Buffer.from(frame.subarray(frameHeaderBytes)).toString('latin1')).toBe(
    '\x92\x95\xa61/room\xa1a\x01\xa3ada\xa7{"x":1}\x95\xa61/room\xa1b\x02\xa3bob\xc0',
  );
  expect([isPresenceFrame(frame), codec.decodePeerPresence(frame)]).toEqual([true, { ok: true, value: claims }]);
});

test('a frame holds up to its limit of claims', () => {
  const decodes = (count) => codec.decodePeerPresence(codec.encodePeerPresence(Array(count).fill(claims[0]), 7)).ok;
  expect([decodes(claimsPerFrameMax), decodes(claimsPerFrameMax + 1)]).toEqual([true, false]);
});

test.prop([fc.nat(), fc.nat(255)], { numRuns: 500 })('a damaged body is refused, or still holds claims', (at, byte) => {
  const damaged = codec.encodePeerPresence(claims, 7).slice();
  damaged[frameHeaderBytes + (at % (damaged.length - frameHeaderBytes))] = byte;
  const decoded = codec.decodePeerPresence(sealFrame('peer-presence', 7, damaged, crc32));
  const shapes = decoded.ok ? decoded.value.map((claim) => claim.map((item) => typeof (item ?? '')).join()) : [];
  expect(shapes.filter((shape) => shape !== 'string,string,number,string,string')).toEqual([]);
});
