import { randomUUID } from 'node:crypto';
import { fail } from '@kimberlite/tooling';
import { locateNode } from '../hosts/find-node.ts';
import { type Host, isUnreachable, layout, readFile, runChecked, script, unitWord } from '../hosts/index.ts';
import { buildDropIn } from '../hosts/units.ts';
import { checkInstalled } from './host-control.ts';
import type { Cluster, MemberState } from './model.ts';
import { brokenPackages, rebuildAdvice } from './native-add-ons.ts';
import { dataDirOf } from './node-files.ts';
import { rebuildPackages } from './packages.ts';

/** What `cluster restart` does on a host, beyond `HostControl`. Tests substitute their own. */
export interface HostUpkeep {
  /** Runs the operator's shell command as root, and rejects unless it succeeds. */
  runCommand(host: Host, command: string, onLine: (line: string) => void): Promise<void>;
  /** Rejects if the node would not work with the host's present Node.js, after rebuilding the listed packages for it. */
  prepareStart(cluster: Cluster, member: MemberState): Promise<void>;
  /** Stops the node, and begins a reboot. */
  reboot(host: Host): Promise<void>;
  /** Whether the host has booted since `reboot`. Rejects while it cannot be reached. */
  hasRebooted(host: Host): Promise<boolean>;
}

const { unit } = layout.node;

/** How long the operator's command may run. That is enough for a distribution's upgrade on a slow host. */
const commandSecondsMax = 3600;
const timedOut = 124;
const commandLog = '/var/log/kimberlite-restart.log';

// The script that runs the operator's command. That writes to a file, so a lost connection cannot end it halfway
// through an upgrade. The script outlasts the connection too, which makes the lock's next holder wait for it.
const runLogged = `
(umask 077; : > "$2")
DEBIAN_FRONTEND=noninteractive timeout -k 10 "$3" sh -c "$1" < /dev/null >> "$2" 2>&1 &
tail -n +1 -s 0.2 -f --pid=$! -- "$2" || true
code=0
wait $! || code=$?
[ ! -e /run/systemd/shutdown/scheduled ] || code=reboots
printf '\\n%s %s\\n' "$4" "$code"`;

function commandProblem(outcome: string | undefined): string {
  const instead = 'Leave reboots to --reboot.';
  if (outcome === undefined) return `lost its connection, and may still be running. ${instead}`;
  if (outcome === 'reboots') return `ended, but a shutdown is scheduled there. Run \`shutdown -c\`. ${instead}`;
  return Number(outcome) === timedOut ? `did not end within ${commandSecondsMax} s.` : `exited with ${outcome}.`;
}

export async function runOperatorsCommand(
  host: Host,
  command: string,
  onLine: (line: string) => void,
  log = commandLog,
): Promise<void> {
  const mark = randomUUID();
  let outcome: string | undefined;
  const session = host.open(script(runLogged, command, log, String(commandSecondsMax), mark), (line) => {
    if (line.startsWith(mark)) outcome = line.slice(mark.length + 1);
    else if (line.trim() !== '') onLine(line);
  });
  await session.ended;
  if (outcome === '0') return;
  const problem = `The command on ${host.name} ${commandProblem(outcome)}`;
  throw fail('HostCommandFailed', problem, `Its output is in ${log} there.`);
}

async function prepareStart(cluster: Cluster, member: MemberState): Promise<void> {
  const { host, name, config } = member;
  const node = await locateNode(host);
  const dropIn = (await readFile(host, buildDropIn(unit))) ?? '';
  const [, build] = new RegExp(`${layout.builds}/([^/]+)/`).exec(dropIn) ?? [];
  if (build === undefined || !dropIn.includes(`ExecStart=${unitWord(node.path)} `)) {
    const problem = `The node on ${name} is not set up to run ${node.path}, the host's Node.js.`;
    throw fail('ConfigInvalid', problem, 'Run `kimberlite cluster up` first.');
  }
  await checkInstalled(host, { node: node.path, build });
  const broken = await brokenPackages(host, node.path, dataDirOf(config));
  if (broken.length > 0) {
    throw fail(
      'PackagesBroken',
      `Node.js ${node.version} on ${name} cannot load these native packages: ${broken.join(', ')}.`,
      rebuildAdvice,
    );
  }
  await rebuildPackages(cluster, member, node);
}

/** A file in /run, which a boot empties. Unlike the kernel's boot id, that also holds in a container. */
const rebootMark = `${layout.lock}/rebooting`;

// The script stops the node first, so that a primary hands over while the network is up. It is one command, which ends
// even if the workstation does not wait for it.
const reboot = `
systemctl stop -- "$1"
systemctl reboot || { systemctl start -- "$1"; exit 1; }`;

const stopTimeoutMs = 200_000;
/** The timeout of one look at a rebooting host. The shared ssh connection may be dead without having noticed. */
const lookTimeoutMs = 20_000;

export const sshUpkeep: HostUpkeep = {
  runCommand: runOperatorsCommand,
  prepareStart,
  async reboot(host) {
    // Set the mark in a command of its own. Without it, a reboot that never began would look finished.
    await runChecked(host, 'prepare a reboot', ['touch', '--', rebootMark]);
    await runChecked(host, 'reboot', script(reboot, unit), { timeoutMs: stopTimeoutMs }).catch(
      // The connection may end before the answer arrives.
      (error: unknown) => isUnreachable(error) || Promise.reject(error),
    );
  },
  hasRebooted: async (host) =>
    (await host.run(['test', '!', '-e', rebootMark], { timeoutMs: lookTimeoutMs })).code === 0,
};
