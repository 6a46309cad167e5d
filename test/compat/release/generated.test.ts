import { describe, expect, test, vi } from 'vitest';
import { readEntries } from '../golden/golden-text.ts';
import { currentBuild } from './build.ts';
import { Fixtures } from './fixtures.ts';
import { runGeneratedCases } from './generated.ts';
import { releases } from './releases.ts';

// A failure here means that the code broke compatibility. Gate the change behind a protocol version; keep the fixtures.

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

describe.each(releases)('release $name', (release) => {
  const { protocol } = release;
  const fixtures = new Fixtures(release);

  test('limits, quotas and background work give the same replies and state hashes', () => {
    expect(runGeneratedCases(currentBuild, protocol)).toEqual(readEntries(fixtures.text('generated.txt')));
  });
});
