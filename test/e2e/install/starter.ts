import { existsSync, mkdirSync, readFileSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../support/files.ts';
import type { Project } from './project.ts';

/**
 * Stands in for `npm install`, which needs the registry: unpacks the project's tarball, and links what else it lists.
 */
export async function install(project: Project, app: string): Promise<void> {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(app, 'package.json'), 'utf8'));
  const modules = join(app, 'node_modules');
  for (const name of ['.bin', '@types', 'kimberlite']) mkdirSync(join(modules, name), { recursive: true });
  const tarball = join(app, dependencies.kimberlite.replace('file:', ''));
  await project.run('tar', '-xzf', tarball, '--strip-components=1', '-C', join(modules, 'kimberlite'));
  const owners = ['test/node_modules', 'node_modules', 'node_modules/.pnpm/node_modules'];
  for (const name of Object.keys({ ...dependencies, ...devDependencies })) {
    const source = owners.map((owner) => join(repository, owner, name)).find(existsSync);
    if (name !== 'kimberlite') symlinkSync(realpathSync(source), join(modules, name));
    const { bin = {} } = JSON.parse(readFileSync(join(modules, name, 'package.json'), 'utf8'));
    for (const [command, path] of Object.entries(bin))
      symlinkSync(join(modules, name, path), join(modules, '.bin', command));
  }
}
