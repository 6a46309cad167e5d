import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion, releaseOfVersion } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { repository } from '../../support/files.ts';

const read = (...path: string[]): string => readFileSync(join(repository, ...path), 'utf8');

test('every manifest and the changelog name the release of the newest protocol version', () => {
  const packages = readdirSync(join(repository, 'packages')).map((name) => join('packages', name));
  const versions = ['.', 'sim', 'test', ...packages].map((folder) => JSON.parse(read(folder, 'package.json')).version);
  versions.push(/^## (\S+)/m.exec(read('CHANGELOG.md'))?.[1]);
  // A patch release keeps the protocol version.
  const minor = (version = ''): string => version.replace(/\.\d+$/, '');
  expect([...new Set(versions)].map(minor)).toEqual([minor(releaseOfVersion[protocolVersion])]);
});
