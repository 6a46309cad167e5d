import { CliFailure, fail } from '@kimberlite/tooling';
import { findNode, type Host, isUnreachable, script } from '../hosts/index.ts';

/** The oldest systemd that supports the units' `SystemCallFilter=@system-service`. */
const systemdMin = 239;
const programs = ['flock', 'runuser', 'useradd', 'tar', 'gzip', 'find', 'sed', 'sha256sum'];

const describe = `
uname -s
if [ -d /run/systemd/system ]; then systemctl --version | head -n 1; else echo; fi
for program; do command -v "$program" > /dev/null || printf '%s ' "$program"; done`;

async function failuresOf(host: Host): Promise<readonly CliFailure[]> {
  const failures: CliFailure[] = [];
  const add = (problem: string, remedy: string): number =>
    failures.push(fail('HostsNotReady', `${host.name} ${problem}.`, remedy));
  try {
    const [system, systemd = '', missing] = (await host.run(script(describe, ...programs))).stdout.split('\n');
    const version = Number(/\d+/.exec(systemd)?.[0] ?? 0);
    if (system !== 'Linux')
      add('does not run Linux with coreutils', 'Use a distribution such as Debian, Ubuntu or RHEL.');
    else if (version === 0)
      add('does not run systemd', 'Use a machine that boots with it. For containers, use the Helm chart.');
    else if (version < systemdMin) add(`has systemd ${version}`, `Upgrade to a system with ${systemdMin} or later.`);
    if (missing) add(`lacks these programs: ${missing.trim()}`, "Install them with the system's package manager.");
    if (system === 'Linux') await findNode(host);
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error;
    failures.push(error);
  }
  return failures;
}

/**
 * Checks what every later command needs: the login, sudo, Linux, systemd and Node.js. Does not throw if the only
 * failures are unreachable hosts.
 */
export async function requireBasics(hosts: readonly Host[]): Promise<void> {
  const failures = (await Promise.all(hosts.map(failuresOf))).flat();
  const first = failures.find((failure): boolean => !isUnreachable(failure));
  if (first !== undefined) throw fail(first.report.code, failures.map(({ message }) => message).join('\n'));
}
