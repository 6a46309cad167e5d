import { join, resolve } from 'node:path';
import { createToken, generateSigningKey, readUnverifiedToken, type Role } from '@kimberlite/auth';
import { readUnverifiedHolder } from '@kimberlite/auth/verifier';
import { roles } from '@kimberlite/base';
import { fileNames, readCredential, readSigningKey, signingKeyFiles, writeNewFiles } from '@kimberlite/operations';
import { CliFailure, fail, reportOf, UsageFailure, withClient } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
  withJson,
} from '../context.ts';
import { listOf, parseTtl } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface CreateFlags {
  readonly key?: string;
  readonly cluster?: string;
  readonly role: Role;
  readonly tenant?: number | 'all';
  readonly tables?: readonly string[];
  /** False for `--no-topics`. */
  readonly topics?: readonly string[] | false;
  readonly deploy?: boolean;
  readonly ttl: string;
  readonly subject?: string;
  readonly audience?: string;
  readonly json?: boolean;
}

interface RevokeFlags extends ClusterOptions {
  readonly id?: readonly string[];
  readonly subject?: readonly string[];
  readonly file?: readonly string[];
  readonly tenant?: number;
}

/** `expiresAt` is in microseconds since 1970. */
type Revocation =
  { readonly tokenId: string; readonly expiresAt?: number } | { readonly subject: string; readonly forTenant?: number };

const example = {
  create: [
    'let an application write to tenant 7',
    'kimberlite token create --cluster cluster --role write --tenant 7 --subject billing --ttl 30d',
  ],
  revoke: ['revoke a leaked token', 'kimberlite token revoke --file leaked.token --cluster cluster'],
  keygen: ['create a key for another issuer of tokens', 'kimberlite token keygen --out new-key'],
} as const;

const parseTenant = (text: string): number | 'all' =>
  text === 'all' ? text : wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER)(text);

const parseTopics = (text: string, earlier?: CreateFlags['topics']): readonly string[] =>
  listOf('--topics')(text, earlier || []);

/**
 * Collects every value of a repeated flag. By default only the last would count, and the other tokens would stay valid.
 */
const repeated = (text: string, earlier: readonly string[] = []): readonly string[] => [...earlier, text];

export function addToken(program: Command, context: Context): void {
  const token = program
    .command('token')
    .summary('create and revoke access tokens')
    .description('Create and revoke access tokens.');
  const create = token
    .command('create')
    .summary('print a signed token')
    .description('Print a signed JWT. This needs no connection to the cluster.')
    .option('--key <file>', 'sign with this private key')
    .addOption(new Option('--cluster <dir>', "sign with the key in this cluster's directory").conflicts('key'))
    .addOption(
      new Option('--role <role>', 'grant this role; call allows only functions').choices(roles).makeOptionMandatory(),
    )
    .option('--tenant <id>', 'limit it to this tenant (default: all)', parseTenant)
    .option('--tables <a,b>', 'limit it to these tables, projections and functions (default: all)', listOf('--tables'))
    .option('--topics <a,b>', 'limit it to these topics, and to no tables but those of --tables', parseTopics)
    .option('--no-topics', 'allow no topics; by default, --tables also names topics')
    .option('--deploy', 'let it deploy code to the nodes; needs --role admin for all tenants')
    .option('--ttl <time>', 'set the lifetime, such as 90s, 15m or 30d', '1h')
    .option('--subject <name>', 'name its holder, for logs and revocation')
    .option('--audience <id>', 'limit it to the cluster with this id or authAudience')
    .action((flags: CreateFlags) => printToken(context, flags));
  const revoke = token
    .command('revoke')
    .summary('revoke tokens before they expire')
    .description('Revoke tokens on all nodes and end their connections. This needs the admin role for all tenants.')
    .option('--id <id>', 'revoke the token with this id (its jti claim); repeatable', repeated)
    .option('--subject <name>', 'revoke all tokens issued to this subject so far; repeatable', repeated)
    .option(
      '--tenant <id>',
      'limit --subject to this tenant (default: all)',
      wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER),
    )
    .option('--file <file>', 'revoke the token in this file; repeatable', repeated)
    .action((flags: RevokeFlags) => revokeTokens(context, flags));
  const keygen = token
    .command('keygen')
    .summary('create a signing key')
    .description(`Create ${fileNames.signingKey} and its public key, ${fileNames.authKeys}.`)
    .requiredOption('--out <dir>', 'write the keys to this directory, without overwriting')
    .action((flags: { out: string; json?: boolean }) => writeKeys(context, flags.out, flags.json === true));
  examples(withJson(create), [example.create]);
  examples(withCluster(revoke), [example.revoke]);
  examples(withJson(keygen), [example.keygen]);
  examples(token, Object.values(example));
}

async function printToken(context: Context, flags: CreateFlags): Promise<void> {
  const { key: named, cluster, tenant: tenantId = 'all', ttl, json, topics, ...rest } = flags;
  const claims = topics === undefined ? rest : { topics: topics || [], ...rest };
  const file = cluster === undefined ? named : join(cluster, fileNames.signingKey);
  if (file === undefined) throw new UsageFailure("required option '--key <file>' not specified. Pass it or --cluster.");
  const ttlMs = parseTtl(ttl);
  const key = readSigningKey(resolve(context.directory, file));
  const token = await createToken({ ...claims, key, tenantId, ttlMs }).catch((error: unknown) => {
    if (!(error instanceof TypeError)) throw error;
    throw new UsageFailure(error.message.replace(/^createToken/, 'Cannot create the token'));
  });
  if (json === true) printJson(context, { ok: true, token, ...readUnverifiedToken(token) });
  else line(context.terminal.out, token);
}

function revocationOfFile(path: string): Revocation {
  const text = readCredential(path).trim();
  const caller = readUnverifiedHolder(text);
  if (caller === null) {
    throw fail(
      'TokenInvalid',
      `${path} does not contain a Kimberlite token.`,
      'Put exactly one token in it, or use --id or --subject.',
    );
  }
  const { tokenId, expiresAtMs } = caller;
  if (tokenId === null) throw fail('TokenInvalid', `The token in ${path} has no id (jti).`, 'Revoke it by --subject.');
  const expiresAt = expiresAtMs * 1000;
  return Number.isSafeInteger(expiresAt) ? { tokenId, expiresAt } : { tokenId };
}

function revocationsOf(context: Context, { id, subject, file, tenant }: RevokeFlags): readonly Revocation[] {
  const [values, ...others] = [id, subject, file].filter((given) => given !== undefined);
  if (values === undefined || values.includes('') || others.length > 0)
    throw new UsageFailure('Name what to revoke with exactly one of --id, --subject and --file.');
  if (tenant !== undefined && subject === undefined) throw new UsageFailure('--tenant needs --subject.');
  if (file !== undefined) return file.map((name) => revocationOfFile(resolve(context.directory, name)));
  if (values.some((value) => readUnverifiedHolder(value) !== null)) {
    throw new UsageFailure('Expected an id or subject, not a whole token. Save the token to a file and use --file.');
  }
  return values.map((value) =>
    id === undefined ? { subject: value, ...(tenant !== undefined && { forTenant: tenant }) } : { tokenId: value },
  );
}

/**
 * Adds advice to an `Unauthenticated` error. An operator who revokes their own token gets that error, because the node
 * no longer sends even the reply to the revocation.
 */
function explainLogout(error: unknown): never {
  const report = reportOf(error);
  if (report.code !== 'Unauthenticated') throw error;
  throw new CliFailure(
    report,
    'This is expected if you revoked your own token. To confirm, query $revocations with a new one.',
  );
}

const describeRevocation = (revocation: Revocation): string =>
  'subject' in revocation
    ? `all tokens issued to ${JSON.stringify(revocation.subject)} so far${revocation.forTenant === undefined ? '' : ` for tenant ${revocation.forTenant}`}`
    : `token ${JSON.stringify(revocation.tokenId)}`;

async function revokeTokens(context: Context, flags: RevokeFlags): Promise<void> {
  const revocations = revocationsOf(context, flags);
  await withClient(endpointsOf(context, flags), async (db) => {
    for (const revocation of revocations) {
      await db.exec({ type: 'RevokeTokens', ...revocation }).catch(explainLogout);
      if (flags.json !== true) line(context.terminal.out, `Revoked ${describeRevocation(revocation)}.`);
    }
  });
  if (flags.json === true)
    printJson(context, { ok: true, ...revocations.at(-1), ...(revocations.length > 1 && { revocations }) });
}

function writeKeys(context: Context, directory: string, json: boolean): void {
  const files = writeNewFiles(resolve(context.directory, directory), signingKeyFiles(generateSigningKey()));
  if (json) return printJson(context, { ok: true, files });
  const { out } = context.terminal;
  line(out, `Wrote ${files.join(' and ')}. To replace a key:`);
  line(out, `  1. Append the new ${fileNames.authKeys} to every node's authKeys file. Running nodes reload it.`);
  line(out, `  2. Issue tokens with the new ${fileNames.signingKey}.`);
  line(out, '  3. Remove the old public key from the nodes. Its tokens stop working.');
}
