import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createCodec, isProfileFrame, type PeerProfile, type VoterZones, zoneWarnings } from '../src/index.ts';
import { frameHeaderBytes, sealFrame } from '../src/frame.ts';
import { crc32 } from '@kimberlite/base';

const voters = (zones: string, primaryZones?: readonly string[]): VoterZones[] =>
  [...zones].map((zone, replica) => ({
    replica,
    reachable: zone !== '?',
    ...(/[a-z]/.test(zone) && { zone, ...(primaryZones && { primaryZones }) }),
  }));

describe('zone warnings', () => {
  // `-` has no zone, and `?` did not answer and is not remembered.
  it.each([
    ['---', undefined, []],
    ['a', ['a'], []],
    ['abc', ['a', 'b'], []],
    ['aabbc', undefined, []],
    ['aab', undefined, ['zone-holds-quorum']],
    ['aabb', undefined, ['zone-holds-quorum', 'zone-holds-quorum']],
    ['ab-', undefined, ['zone-missing']],
    ['ab-', ['a'], ['zone-missing', 'primary-zones-differ']],
    ['abc', ['d', 'a'], ['primary-zone-empty']],
    ['ab?', ['d'], []],
  ])('for zones %s and the preference %j are %j', (zones, primaryZones, codes) => {
    expect(zoneWarnings(voters(zones, primaryZones)).map(({ code }) => code)).toEqual(codes);
  });

  it('name the zone, the lists and the replicas', () => {
    expect(zoneWarnings(voters('aa-', ['a', 'b'])).map(({ message }) => message)).toEqual([
      expect.stringContaining('Zone a holds 2 of 3 voters, so losing it stops writes.'),
      expect.stringContaining('No zone is set on replica 2.'),
      expect.stringContaining('[a, b] on replicas 0, 1; [] on replica 2.'),
      expect.stringContaining('primaryZones names b, where no voter runs.'),
    ]);
  });
});

describe('a peer profile', () => {
  const codec = createCodec();
  const profile: PeerProfile = {
    zone: 'a',
    primaryZones: ['a', 'b'],
    isFit: true,
    hold: { view: 3, remainingMs: 9 },
    sightings: [{ replica: 1, incarnation: 0, address: 'db-1:7011' }],
  };

  it('is decoded without the fields of a later release', () => {
    const frame = codec.encodePeerProfile({ ...profile, later: 1 } as PeerProfile);
    expect([isProfileFrame(frame), codec.decodePeerProfile(frame)]).toEqual([true, { ok: true, value: profile }]);
  });

  it('with a damaged body is refused, or is still a profile', () => {
    const frame = codec.encodePeerProfile(profile);
    const damage = fc.tuple(fc.integer({ min: frameHeaderBytes, max: frame.length - 1 }), fc.nat(255));
    fc.assert(
      fc.property(fc.array(damage, { maxLength: 4 }), (changes) => {
        const damaged = Uint8Array.from(frame);
        for (const [at, value] of changes) damaged[at] = value;
        const decoded = codec.decodePeerProfile(sealFrame('peer-profile', 0, damaged, crc32));
        if (decoded.ok) expect(codec.decodePeerProfile(codec.encodePeerProfile(decoded.value))).toEqual(decoded);
      }),
      { numRuns: 1000 },
    );
  });
});
