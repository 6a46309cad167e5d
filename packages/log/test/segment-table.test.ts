import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { packEntryBytes, packTrailerBytes } from '../src/format/pack-file.ts';
import { Pack } from '../src/packs/pack.ts';
import { SegmentTable } from '../src/packs/segment-table.ts';

it('spreads the growth of its shards evenly over the packs, at about 26 bytes for a name', () => {
  const [packs, names] = [32, 16_384];
  const outputLength = names * packEntryBytes + packTrailerBytes;
  const table = new SegmentTable();
  for (let sequence = 1; sequence <= packs; sequence++) {
    const pack = new Pack(sequence, 0, createHash('shake128', { outputLength }).update(`${sequence}`).digest());
    const { sizeBytes } = table;
    table.add(pack);
    expect(table.find(pack.name(7)).map(({ entry }) => entry)).toEqual([7]);
    expect((table.sizeBytes - sizeBytes) / names).toBeLessThan(29);
  }
  expect(Math.round(table.sizeBytes / packs / names)).toBe(26);
});
