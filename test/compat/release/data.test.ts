import { createKernelStateMachine } from '@kimberlite/adapter';
import { decodeOutcomes } from '@kimberlite/wire';
import { isCompact } from '@kimberlite/wire/client';
import { describe, expect, test, vi } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { currentBuild } from './build.ts';
import { Fixtures } from './fixtures.ts';
import { expectSameFrames, unwrap } from './frames.ts';
import { outcomesIn, recordedMessages, unpackedCopies } from './recorded.ts';
import { releases } from './releases.ts';
import { traceReplay } from './replay.ts';

// A failure here means that the code broke compatibility. Gate the change behind a protocol version; keep the fixtures.

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

/** By protocol version. */
const released: Readonly<Record<number, { commands: number; codes: number }>> = {
  1: { commands: 20, codes: 23 },
  2: { commands: 29, codes: 24 },
  3: { commands: 31, codes: 32 },
  4: { commands: 36, codes: 36 },
  5: { commands: 38, codes: 36 },
  6: { commands: 42, codes: 36 },
};

/** From version 2 a rejection is stored without its wording. */
const withoutWording = (body: Uint8Array) =>
  unwrap(decodeOutcomes(body)).map((outcome) => (outcome.ok ? outcome : [outcome.position, outcome.error.code]));

describe.each(releases)('release $name', (release) => {
  const { protocol } = release;
  const fixtures = new Fixtures(release);
  const path = unpackedCopies(fixtures);
  const { sent, received } = recordedMessages(fixtures);

  test('the fixtures hold every command and rejection code of the release', () => {
    const distinct = (pattern: RegExp) =>
      new Set((fixtures.text('frames.txt') + fixtures.text('generated.txt')).match(pattern));
    const commands = distinct(/"type":"[A-Z]\w+"/g);
    // From version 2, Compact is only in the data directory.
    commands.add('"type":"Compact"');
    expect({ commands: commands.size, codes: distinct(/"code":"\w+"/g).size }).toEqual(released[protocol]);
    const hasCompactRequest = sent.some((message) => message.type === 'request' && isCompact(message.request.body));
    expect(hasCompactRequest).toBe(protocol >= 2);
  });

  test('client frames decode to the same messages and encode to the same bytes', () => {
    expectSameFrames(fixtures.text('frames.txt'), protocol);
  });

  test('the log replays to the same replies, state hashes, session hashes and checkpoint bytes', async () => {
    const { hashes, replies } = await traceReplay(currentBuild, path('backup'));
    const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
    const { restoreReply } = createKernelStateMachine();
    for (const { op, body } of outcomesIn(received)) {
      const stored = replies.get(op) ?? [];
      if (protocol === 1) expect(stored.map(text), `op ${op}`).toContain(text(body));
      else
        expect(
          stored.map((each) => withoutWording(restoreReply?.(each) ?? each)),
          `op ${op}`,
        ).toContainEqual(withoutWording(body));
    }
    expect(hashes).toEqual(fixtures.lines('replay.txt'));
  });

  test.each(fixtures.copies)('the copy "%s" verifies with the same report', async (name) => {
    const { code, out } = await cliInProcess(['verify', path(name), ...fixtures.flagsFor(name), '--json']);
    expect({ code, report: JSON.parse(out) }).toMatchObject({
      code: 0,
      report: JSON.parse(fixtures.text(`${name}-verify.txt`)),
    });
  });
});
