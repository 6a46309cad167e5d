import { X509Certificate } from 'node:crypto';
import { dirname, join, resolve } from 'node:path';
import { authorityDaysDefault, certificateDaysDefault, createAuthority, dayMs } from '@kimberlite/auth/certificates';
import {
  certificateFiles,
  configOfFile,
  fileNames,
  issueNodeCertificate,
  loopbackHosts,
  namesOfConfig,
  newAuthorityName,
  readAuthority,
  writeNewFiles,
} from '@kimberlite/operations';
import { UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { openDirectory } from '../cluster-access.ts';
import { type Context, examples, printJson, wholeNumber, withJson } from '../context.ts';
import { lifetimeDaysMax, listOf, parseClusterId, parseHost } from '../security-arguments.ts';
import { line } from '../terminal.ts';

interface OutputFlags {
  readonly out: string;
  readonly days: number;
  readonly json?: boolean;
}

interface CreateFlags extends OutputFlags {
  readonly ca: string;
  readonly cluster?: string;
  readonly caKey?: string;
  readonly config?: string;
  readonly clusterId?: string;
  readonly hosts?: readonly string[];
}

const withOutput = (command: Command, days: number): Command =>
  withJson(
    command
      .requiredOption('--out <dir>', 'write the certificate and its key to this directory, without overwriting')
      .option('--days <n>', 'set the lifetime', wholeNumber('--days', 1, lifetimeDaysMax), days),
  );

export function addCert(program: Command, context: Context): void {
  const cert = program
    .command('cert')
    .summary('issue node certificates')
    .description('Issue node certificates, or create a CA.');
  const create = cert
    .command('create')
    .summary('issue a node certificate')
    .description('Issue a certificate for a renewal, an added member or a restored cluster.')
    .option('--config <file>', "take the cluster id and host names from this node's configuration")
    .addOption(
      new Option('--cluster <dir>', "take the cluster id and the CA from this cluster's directory").conflicts('ca'),
    )
    .option('--cluster-id <id>', 'issue it for this cluster', parseClusterId)
    .option('--hosts <a,b>', 'add these names or IP addresses', listOf('--hosts', parseHost))
    .option('--ca <file>', 'issue it from this CA', fileNames.ca)
    .option('--ca-key <file>', `sign it with this key (default: ${fileNames.caKey} next to the CA)`)
    .action((flags: CreateFlags) => createCertificate(context, flags));
  const ca = cert
    .command('ca')
    .summary('create a certificate authority')
    .description('Create a CA. To replace the CA of a running cluster, `kimberlite rotate ca` is easier.')
    .action((flags: OutputFlags) => createCa(context, flags));
  const renew = [
    'renew a certificate, in the directory that init wrote',
    'kimberlite cert create --config node-0.yaml --out renewed',
  ] as const;
  const rotate = ['create a new CA', 'kimberlite cert ca --out new-ca'] as const;
  examples(withOutput(create, certificateDaysDefault), [renew]);
  examples(withOutput(ca, authorityDaysDefault), [rotate]);
  examples(cert, [renew, rotate]);
}

const expiryOf = (cert: string): string => new Date(new X509Certificate(cert).validTo).toISOString();

async function createCertificate(context: Context, flags: CreateFlags): Promise<void> {
  const { out, err } = context.terminal;
  const path = (given: string): string => resolve(context.directory, given);
  const config = flags.config === undefined ? undefined : configOfFile(path(flags.config));
  const directory = flags.cluster === undefined ? undefined : await openDirectory(context, flags.cluster);
  const ca = directory?.file(fileNames.ca) ?? flags.ca;
  const cluster = flags.clusterId ?? config?.clusterId ?? directory?.clusterId;
  if (cluster === undefined || (config ?? flags.hosts) === undefined) {
    throw new UsageFailure('No node was named. Pass --config, or both --cluster-id and --hosts.');
  }
  const names = config && namesOfConfig(config);
  const hosts = [...new Set([...(names?.hosts ?? []), ...(flags.hosts ?? []), ...loopbackHosts])];
  const authority = readAuthority(path(ca), path(flags.caKey ?? join(dirname(ca), fileNames.caKey)));
  const days = Math.min(flags.days, (authority.expiresAtMs - Date.now()) / dayMs);
  const { cert, key } = await issueNodeCertificate({ authority, cluster, hosts, uris: names?.uris, days });
  const name = config === undefined ? 'node' : `node-${config.replica}`;
  const files = writeNewFiles(path(flags.out), certificateFiles(name, { cert: cert + authority.intermediates, key }));
  const expiresAt = expiryOf(cert);
  if (days < flags.days)
    line(err, 'warning: the certificate ends early because its CA expires; see `kimberlite cert ca`.');
  if (flags.json === true) return printJson(context, { ok: true, files, clusterId: cluster, hosts, expiresAt });
  line(out, `Wrote ${files.join(' and ')}.`);
  line(out, `The certificate is valid for ${hosts.join(', ')} until ${expiresAt}.`);
  const keys = config?.tlsPeerCert === undefined ? 'tlsKey and tlsCert' : 'tlsPeerKey and tlsPeerCert';
  line(out, `Copy the files to the node's ${keys}. A running node reloads them.`);
}

async function createCa(context: Context, flags: OutputFlags): Promise<void> {
  const authority = await createAuthority({ name: newAuthorityName(), days: flags.days });
  const files = writeNewFiles(resolve(context.directory, flags.out), certificateFiles('ca', authority));
  const expiresAt = expiryOf(authority.cert);
  if (flags.json === true) return printJson(context, { ok: true, files, expiresAt });
  const { out } = context.terminal;
  line(out, `Wrote ${files.join(' and ')}, valid until ${expiresAt}. To replace a CA:`);
  line(out, `  1. Append the new ${fileNames.ca} to the CA file of every node and client.`);
  line(out, "  2. Replace each node's certificate, using `kimberlite cert create --ca` with the new CA.");
  line(out, `  3. Replace the CA file of every node and client with the new ${fileNames.ca}.`);
  line(
    out,
    `  4. Copy both new files over your own ${fileNames.ca} and ${fileNames.caKey}, so that renewals use the new CA.`,
  );
}
