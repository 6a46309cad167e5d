import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { createCodec, type ServerMessage } from '@kimberlite/wire';
import { afterAll, beforeAll, expect } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { readEntries } from '../golden/golden-text.ts';
import { type Fixtures, unpackDirectory } from './fixtures.ts';
import { unwrap } from './frames.ts';
import { readRows } from './workload.ts';

// What the tests of a release's tables read from its fixtures.

/** Unpacks each copy into a directory for the calling suite. Returns the function that gives a path in it. */
export function unpackedCopies(fixtures: Fixtures): (...names: string[]) => string {
  const scratch = temporaryDirectory();
  const path = (...names: string[]): string => join(scratch.path, ...names);
  beforeAll(() => {
    for (const name of fixtures.copies) unpackDirectory(fixtures.text(`${name}.txt`), path(name));
  });
  afterAll(scratch.remove);
  return path;
}

/** The messages that the release's client sent and received. */
export function recordedMessages(fixtures: Fixtures) {
  const codec = createCodec();
  const frames = readEntries(fixtures.text('frames.txt'));
  const sent = frames.flatMap(({ name, bytes }) => (name === 'client' ? unwrap(codec.decodeClientFrame(bytes)) : []));
  const received = frames.flatMap(({ name, bytes }) =>
    name === 'server' ? unwrap(codec.decodeServerFrame(bytes)) : [],
  );
  return { sent, received };
}

export const outcomesIn = (messages: readonly ServerMessage[]) =>
  messages.flatMap((message) => (message.type === 'reply' && message.reply.type === 'outcome' ? message.reply : []));

export async function expectSameRows(db: Database, fixtures: Fixtures, protocol: number): Promise<void> {
  // From version 4, the timer whose mutation is missing goes on retrying.
  const withoutRetries = (row: string): string =>
    row.includes('"timer":"lost"') ? row.replace(/"(failures|lastPosition|lastRunAt|runs)":\d+/g, '$1') : row;
  expect((await readRows(db, protocol)).map(withoutRetries)).toEqual(fixtures.lines('rows.txt').map(withoutRetries));
}
