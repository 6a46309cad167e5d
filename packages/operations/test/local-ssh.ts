import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { Ssh } from '../src/hosts/index.ts';

export function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-hosts-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/**
 * Stand-ins for `ssh` and `sudo` that run commands here, as this user. `login` is shell code that finds the command in
 * `$command`.
 */
export function localSsh(login = 'exec sh -c "$command"', sudo = 'shift 2; exec "$@"'): Ssh {
  const directory = scratch();
  const ssh = `case " $* " in *" -O exit "*) exit ;; esac\nfor command; do :; done\n${login}`;
  for (const [name, text] of Object.entries({ ssh, sudo, id: 'echo 1000' }))
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const hosts = new Ssh({ env: { PATH: `${directory}:${process.env['PATH']}` } });
  onTestFinished(() => hosts.close());
  return hosts;
}
