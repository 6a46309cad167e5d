import { replicasMax, sha256Hasher } from '@kimberlite/base';
import { viewSpansMax } from '@kimberlite/vsr';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { frameHeaderBytes } from '../src/frame.ts';
import { decodePeerBody, encodePeerBody } from '../src/peer/peer-codec.ts';
import { peerMessage } from './arbitraries.ts';

const natural = fc.maxSafeNat();
const mark = fc.record({ replica: fc.nat(replicasMax - 1), incarnation: fc.nat(), logView: natural, op: natural });
const span = fc.record({ view: natural, first: natural, firstId: fc.constant('1f'.repeat(16)), last: natural });
const summaries = fc.record({
  logView: natural,
  inherited: natural,
  isOldCopy: fc.boolean(),
  marks: fc.array(mark, { maxLength: replicasMax }),
  spans: fc.array(span, { maxLength: viewSpansMax, size: 'max' }),
});
const carriers = peerMessage.filter(({ type }) => ['ping', 'do-view-change', 'start-view', 'new-epoch'].includes(type));
const encode = (message, version: number) => encodePeerBody(message, 0, version).slice(frameHeaderBytes);

test('a summary is sent from version 6 on, and a damaged one never throws', () => {
  fc.assert(
    fc.property(carriers, summaries, fc.nat(255), (plain, summary, byte) => {
      const message = { summary, ...plain };
      const [old, bytes] = [encode(plain, 5), encode(message, 6)];
      expect(encode(message, 5)).toEqual(old);
      expect(decodePeerBody(bytes, sha256Hasher)).toEqual({ ok: true, value: message });
      for (let at = old.length + 1; at < bytes.length; at++) {
        expect(decodePeerBody(bytes.subarray(0, at), sha256Hasher).ok).toBe(false);
        decodePeerBody(bytes.with(at, byte), sha256Hasher);
      }
    }),
    { numRuns: 25 },
  );
});
