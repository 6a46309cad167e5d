import { resolve } from 'node:path';
import { escapeControls, replicasMax } from '@kimberlite/base';
import { isLoopback } from '@kimberlite/node';
import {
  ClusterDirectory,
  DirectoryLogin,
  memberCertificate,
  memberConfig,
  nodeConfigFile,
  replaceWithBackup,
  retiredName,
  Roster,
  setupToken,
} from '@kimberlite/operations';
import { fail } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { type DirectoryFlags, withDirectory } from '../directory-flags.ts';
import { filesOfMember, memberSteps } from '../member/member-steps.ts';
import { parseHost } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface Flags extends DirectoryFlags {
  readonly host: string;
  readonly replica?: number;
  readonly zone?: string;
  readonly basePort?: number;
}

export function addMemberInit(member: Command, context: Context): void {
  const command = member
    .command('init')
    .summary("write a new or moved member's configuration and certificate")
    .description(
      "Write a node's files in the directory that `kimberlite init` wrote, and print the next steps. The cluster does not change.\n" +
        'A new node gets the settings that the members share. A member keeps its own, and its earlier files go to retired/.',
    )
    .requiredOption('--host <host>', 'run the node on this name or IP address', (text) => parseHost(text, '--host'))
    .option(
      '--replica <n>',
      "use this number, such as a member's that moves (default: the next free one)",
      wholeNumber('--replica', 0, replicasMax - 1),
    )
    .option('--zone <zone>', "set the node's zone")
    .option(
      '--base-port <port>',
      "count its ports from this one, as init does (default: the cluster's)",
      wholeNumber('--base-port', 1, 65_500),
    )
    .action((flags: Flags) => initMember(context, flags));
  examples(withJson(withDirectory(command)), [
    ['prepare a new node', 'kimberlite member init --host db-3.internal'],
    ['give replica 2 a new address', 'kimberlite member init --replica 2 --host db-7.internal'],
  ]);
}

async function initMember(context: Context, flags: Flags): Promise<void> {
  const { host } = flags;
  const directory = new ClusterDirectory(resolve(context.directory, flags.dir));
  if (directory.configs.every(({ tlsCert }) => tlsCert === undefined)) {
    const fix = "Copy a node's configuration, as docs/operations/membership.md describes.";
    throw fail(
      'ConfigInvalid',
      `The nodes in ${directory.path} use no TLS, so \`kimberlite init\` did not write them.`,
      fix,
    );
  }
  const roster = await Roster.take(directory, await DirectoryLogin.open(context, directory, flags));
  const replica = flags.replica ?? roster.nextFree();
  const { values, warnings } = memberConfig(directory, roster, { ...flags, replica });
  const { file, config } = nodeConfigFile(values, host);
  const token = await setupToken(directory, replica);
  // The configuration comes last, so that it never exists without its keys.
  const files = [...(await memberCertificate(directory, config)), ...(token === null ? [] : [token]), file];
  const backups = files.some(({ name }) => directory.has(name)) ? directory.file(retiredName(`node-${replica}`)) : null;
  for (const each of files) replaceWithBackup(directory.path, each, backups ?? directory.path);

  const { out, err } = context.terminal;
  const warn = (text: string): void => line(err, `warning: ${escapeControls(text)}`);
  for (const warning of warnings) warn(warning);
  if (roster.rows === null)
    warn(`no node gave its status, so the members were taken from the files in ${directory.path}.`);
  if (isLoopback(host) && !config.replicas.every((address) => isLoopback(address.host))) {
    warn(`nodes on other machines cannot reach ${host}; check --host.`);
  }
  const isMember = roster.isMember(replica) && (roster.rows === null ? null : true);
  const member = {
    host,
    config,
    values,
    isMember,
    endpoints: roster.endpointsBeside(replica),
    tokenName: token?.name ?? null,
  };
  if (flags.json === true) {
    const written = files.map(({ name }) => directory.file(name));
    return printJson(context, {
      ok: true,
      replica,
      host,
      isMember,
      files: written,
      copies: filesOfMember(member),
      retired: backups,
    });
  }
  const kept = backups === null ? [] : [`Its earlier files are in ${backups}.`];
  const heading = [`Wrote the files of replica ${replica} to ${directory.path}.`, ...kept, ''];
  for (const text of [...heading, ...memberSteps(member)]) line(out, escapeControls(text));
}
