import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../support/files.ts';
import type { Lab } from './lab/lab.ts';

const packages = { kimberlite: '.', esbuild: 'test/node_modules/esbuild', 'better-auth': 'node_modules/better-auth' };

/** Makes the lab's directory a project, and deploys a module of `app/` to its `cluster`. */
export function deployApp(lab: Lab, module: 'plain' | 'sandboxed' | 'secretive' = 'plain'): Promise<string> {
  const modules = join(lab.directory, 'node_modules');
  if (!existsSync(modules)) {
    mkdirSync(modules);
    for (const [name, path] of Object.entries(packages)) symlinkSync(join(repository, path), join(modules, name));
    writeFileSync(join(lab.directory, 'package.json'), '{ "type": "module" }');
  }
  cpSync(join(import.meta.dirname, `app/${module}.ts`), join(lab.directory, 'server/app.ts'));
  return lab.kimberlite('deploy', '--cluster', 'cluster');
}
