import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { LogHistoryFile } from '../src/storage/log-history-file.ts';

test('the history survives a restart, and a damaged file is ignored', async () => {
  const directory = directoryForTest();
  const open = () => new LogHistoryFile(directory, { write: () => {} });
  const history = {
    isOldCopy: true,
    marks: [{ replica: 1, incarnation: 2, logView: 3, op: 40 }],
    spans: [{ view: 3, first: 1, firstId: 'a'.repeat(32), last: 38 }],
  };
  const file = open();
  expect(file.load()).toBeUndefined();
  file.save(history);
  await file.close();
  expect(open().load()).toEqual(history);
  const path = join(directory, 'history.json');
  const bytes = readFileSync(path);
  for (const [at, byte] of bytes.entries()) {
    for (const damaged of [bytes.with(at, byte ^ 1), bytes.subarray(0, at)]) {
      writeFileSync(path, damaged);
      expect(open().load()).toBeUndefined();
    }
  }
});
