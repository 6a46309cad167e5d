import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { anchorOf } from '../../src/sdk-reference/markdown.ts';
import { sdkReference } from '../../src/sdk-reference/reference.ts';
import { cliPage } from './cli.ts';
import { configurationPage } from './configuration.ts';
import { errorsPage } from './errors.ts';
import { limitsPage } from './limits.ts';
import { metricsPage } from './metrics.ts';

const repository = join(import.meta.dirname, '../../../..');
const directory = join(repository, 'docs/reference');
const note = '<!-- Generated from the code by `npm run docs:reference`. Do not edit. -->';
const sdkPages = sdkReference(repository);

const generators: Readonly<Record<string, () => string | Promise<string>>> = {
  'cli.md': cliPage,
  'configuration.md': configurationPage,
  'errors.md': errorsPage,
  'limits.md': limitsPage,
  'metrics.md': metricsPage,
  ...Object.fromEntries([...sdkPages].map(([name, text]) => [`sdk/${name}`, () => text])),
};

test.each(Object.entries(generators))('%s is current; if not, run `npm run docs:reference`', async (name, generate) => {
  const text = `${note}\n\n${(await generate()).trim()}\n`;
  if (process.env['UPDATE_REFERENCE'] === '1') writeFileSync(join(directory, name), text);
  expect(readFileSync(join(directory, name), 'utf8')).toBe(text);
  const anchors = [...text.matchAll(/^##+ (.+)$/gm)].map(([, heading = '']) => anchorOf(heading));
  expect(anchors.filter((anchor, i) => anchors.indexOf(anchor) !== i)).toEqual([]);
});

test('no other page is marked as generated', () => {
  const pages = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  const marked = pages.filter((name) => readFileSync(join(directory, name), 'utf8').startsWith('<!-- Generated'));
  expect(marked.sort()).toEqual(Object.keys(generators).sort());
});

test('private members and internal exports are left out', () => {
  const text = [...sdkPages.values()].join('');
  expect(text).toContain('### Database.close');
  expect(text).not.toMatch(/^#+ (Database\.submit|TransactionBuilder\.close|createClientSession|WatchSession)$/m);
});
