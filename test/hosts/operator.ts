import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCli } from '../support/cli.ts';
import { until } from '../support/wait.ts';
import type { Lab } from './lab/lab.ts';

/** Replaces the list in cluster.yaml. */
export function listHosts(lab: Lab, ...names: readonly string[]): void {
  const path = join(lab.directory, 'cluster/cluster.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^hosts:.*\n( .*\n)*/m, `hosts: [${names.join(', ')}]\n`));
}

/** Kills a command and its ssh processes once its output matches, or a condition holds. */
export async function interrupt(lab: Lab, args: readonly string[], when: RegExp | (() => boolean | Promise<boolean>)) {
  const command = startCli(args, { cwd: lab.directory, bin: lab.bin, env: lab.env });
  const isDue = () => (when instanceof RegExp ? when.test(command.out) : when());
  await until(`${when} holds`, () => command.child.exitCode !== null || isDue(), 300_000);
  if (command.child.exitCode !== null) throw new Error(`it ended before ${when}\n${command.out}${command.err}`);
  command.signalGroup('SIGKILL');
}

/** The arguments that make `verify` read the archive of the directory's cluster. */
export function archiveOf(lab: Lab): string[] {
  const valueIn = (name: string, pattern: RegExp) =>
    pattern.exec(readFileSync(join(lab.directory, 'cluster', name), 'utf8'))[1];
  const config = readdirSync(join(lab.directory, 'cluster')).find((name) => /^node-\d\.yaml$/.test(name));
  return [
    `${valueIn('cluster.yaml', /(s3:\S+)/)}/${valueIn(config, /^clusterId: (\w+)/m)}`,
    '--key-file',
    'cluster/backup.key',
  ];
}
