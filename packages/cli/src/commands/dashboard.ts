import { createToken } from '@kimberlite/auth';
import { fileNames, readSigningKey } from '@kimberlite/operations';
import { statusOf } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { LoginOption, openDirectory } from '../cluster-access.ts';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson, withJson } from '../context.ts';
import { parseTtl } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly cluster: string;
  readonly readOnly?: boolean;
  readonly ttl: string;
}

export function addDashboard(program: Command, context: Context): void {
  const command = withJson(program.command('dashboard'))
    .summary("print the dashboard's address and a token for it")
    .description("Print the address of a running node's dashboard, and a token to sign in with.")
    .addOption(new LoginOption().makeOptionMandatory())
    .option('--read-only', "grant only the read role, without the handlers' logs and retries")
    .option('--ttl <time>', "set the token's lifetime", '12h')
    .action((flags: Flags) => printAccess(context, flags));
  examples(command, [['get into the dashboard', 'kimberlite dashboard --cluster cluster']]);
}

async function printAccess(context: Context, flags: Flags): Promise<void> {
  const directory = await openDirectory(context, flags.cluster);
  const token = await createToken({
    ttlMs: parseTtl(flags.ttl),
    key: readSigningKey(directory.file(fileNames.signingKey)),
    tenantId: 'all',
    subject: 'dashboard',
    audience: directory.clusterId,
    ...(flags.readOnly === true ? { role: 'read' } : { role: 'admin', deploy: true }),
  });
  const { replicas } = await statusOf(endpointsOf(context, flags));
  const urls = replicas.flatMap((row) => (row.reachable && row.adminUrl) || []);
  const ca = directory.file(fileNames.ca);
  if (flags.json === true) return printJson(context, { ok: true, urls, token, ca });
  const { out, err } = context.terminal;
  line(out, `Open ${urls[0]} and paste this token, which lasts ${flags.ttl}:\n\n${token}\n`);
  line(err, `If the browser does not trust the node's certificate, import ${ca} as an authority.`);
}
