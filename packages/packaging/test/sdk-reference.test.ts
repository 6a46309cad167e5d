import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { anchorOf } from '../src/sdk-reference/markdown.ts';
import { referenceDirectory } from '../src/sdk-reference/pages.ts';
import { sdkReference } from '../src/sdk-reference/reference.ts';

const repository = join(import.meta.dirname, '../../..');
const directory = join(repository, referenceDirectory);
const pages = sdkReference(repository);

test('the committed SDK reference matches the docstrings; if not, run `npm run docs:sdk`', () => {
  expect(readdirSync(directory).sort()).toEqual([...pages.keys()].sort());
  for (const [name, text] of pages) expect(readFileSync(join(directory, name), 'utf8'), name).toBe(text);
});

test('no two headings of a page share an anchor', () => {
  for (const text of pages.values()) {
    const anchors = [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => anchorOf(heading));
    expect(anchors.filter((anchor, i) => anchors.indexOf(anchor) !== i)).toEqual([]);
  }
});

test('private members and internal exports are left out', () => {
  const text = [...pages.values()].join('');
  expect(text).toContain('### Database.close');
  expect(text).not.toMatch(/^#+ (Database\.submit|TransactionBuilder\.close|createClientSession|WatchSession)$/m);
});
