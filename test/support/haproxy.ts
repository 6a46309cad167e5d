import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from './files.ts';
import { startProcess, type TestProcess } from './process.ts';
import { findProgram } from './programs.ts';

export const haproxy = findProgram({
  names: ['haproxy'],
  variable: 'KIMBERLITE_HAPROXY',
  install: 'apt-get install haproxy',
});

/** The manual's configuration for nodes with TLS, moved to a cluster on loopback. */
export function tlsRecipe(port: number, basePort: number): string {
  const page = readFileSync(join(repository, 'docs/operations/deployment.md'), 'utf8');
  const [plain = '', secure = ''] = [...page.matchAll(/```haproxy\n(.*?)```/gs)].map(([, block]) => block);
  return plain
    .replace(/^listen .*/ms, secure)
    .replace(/bind .*/, `bind 127.0.0.1:${port}`)
    .replace(
      /server node(\d) .*/g,
      (_, id) => `server node${id} 127.0.0.1:${basePort + Number(id)} port ${basePort + 20 + Number(id)}`,
    );
}

/** Runs haproxy in the directory of `ca.pem` until the calling test ends. */
export function startHaproxy(program: string, directory: string, config: string): TestProcess {
  writeFileSync(join(directory, 'haproxy.cfg'), config);
  return startProcess(program, ['-db', '-f', 'haproxy.cfg'], { cwd: directory });
}
