import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ownVersions } from '@kimberlite/base';
import { applyPatch } from '../../../sim/canaries/patched-copy.ts';
import { repository } from '../../support/files.ts';

const cli = 'packages/cli';

/**
 * Copies this build with another range of protocol versions, and returns its `kimberlite.js`. The copy is patched
 * because the shipped code has no switch for that. It runs from the bundle, which starts faster than separate modules.
 */
export function otherRelease(
  directory: string,
  versions: { readonly oldest: number; readonly newest: number },
): string {
  for (const name of ['bin', 'dist/bundle', 'package.json'])
    cpSync(join(repository, cli, name), join(directory, cli, name), { recursive: true });
  for (const name of readdirSync(join(repository, 'packages')))
    if (name !== 'cli') symlinkSync(join(repository, 'packages', name), join(directory, 'packages', name));

  const bundle = join(directory, cli, 'dist/bundle');
  // Only Jest loads the CommonJS files.
  const names = readdirSync(bundle).filter((name) => !name.endsWith('.cjs'));
  const chunks = new Map(names.map((name) => [name, readFileSync(join(bundle, name), 'utf8')]));
  const patch = (constant: string, end: 'oldest' | 'newest'): void => {
    const [name, text] = applyPatch(chunks, {
      directory: cli,
      find: `var ${constant} = ${ownVersions[end]};`,
      replace: `var ${constant} = ${versions[end]};`,
    });
    chunks.set(name, text);
    writeFileSync(join(bundle, name), text);
  };
  patch('protocolVersion', 'newest');
  patch('protocolVersionOldest', 'oldest');
  return join(directory, cli, 'bin/kimberlite.js');
}
