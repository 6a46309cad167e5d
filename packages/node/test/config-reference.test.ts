import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type ConfigKeyName, keyDefinitions, keyNames } from '../src/config/config-keys.ts';

// To regenerate the page's tables: UPDATE_CONFIG=1 npx vitest run packages/node/test/config-reference.test.ts

const page = new URL('../../../docs/reference/configuration.md', import.meta.url);
const mebibyte = 1_048_576;

function defaultColumn(key: ConfigKeyName): string {
  const { defaultText, isRequired, default: value } = keyDefinitions[key];
  if (defaultText !== undefined) return defaultText;
  if (typeof value === 'function') throw new Error(`${key} has a computed default, so it needs a defaultText`);
  if (typeof value === 'string') return `\`${value}\``;
  if (typeof value === 'number')
    return key.includes('Bytes') ? `${value / mebibyte} MiB` : value.toLocaleString('en-US');
  return isRequired ? 'Required' : 'None';
}

function row(key: ConfigKeyName): string {
  const { help, details, reloads } = keyDefinitions[key];
  const meaning = help.replace(/ \(default.*\)$/, '').replaceAll('*', '\\*');
  return `| \`${key}\` | ${defaultColumn(key)} | ${reloads ? 'SIGHUP' : 'Restart'} | ${details === undefined ? meaning : `${meaning}; ${details}`} |\n`;
}

const table = (keys: readonly ConfigKeyName[]): string =>
  `| Key | Default | A change needs | Meaning |\n| --- | --- | --- | --- |\n${keys.map(row).join('')}`;

it('the configuration reference matches the key definitions (UPDATE_CONFIG=1 regenerates it)', () => {
  const isSecurity = (key: string): boolean => /^(tls|auth)/.test(key);
  const tables = [table(keyNames.filter((key) => !isSecurity(key))), table(keyNames.filter(isSecurity))];
  const keyTable = /^\| Key \|.*\n(?:\|.*\n)+/gm;
  if (process.env['UPDATE_CONFIG'] === '1') {
    let next = 0;
    writeFileSync(
      page,
      readFileSync(page, 'utf8').replace(keyTable, () => tables[next++] ?? ''),
    );
  }
  expect(readFileSync(page, 'utf8').match(keyTable)).toEqual(tables);
});
