import type { NodeConfig } from '@kimberlite/node';
import { configName, type ConfigValues, fileNames, pairName, shellWord } from '@kimberlite/operations';

export interface PreparedMember {
  readonly host: string;
  readonly config: NodeConfig;
  readonly values: ConfigValues;
  /** Whether the replica already belongs to the cluster. Null if that is unknown because no node answered. */
  readonly isMember: boolean | null;
  /** The endpoints of the other members. */
  readonly endpoints: readonly string[];
  /** The name of the file with an admin token for setting the node up. Null if no token could be signed. */
  readonly tokenName: string | null;
}

/** A file of the directory, and where the node's configuration expects it. */
export interface NodeFile {
  readonly file: string;
  readonly path: string;
}

export function filesOfMember({ config, values, tokenName }: PreparedMember): readonly NodeFile[] {
  const isPeerOnly = config.tlsPeerCert !== undefined;
  const pair = pairName(config.replica, isPeerOnly ? 'peer' : 'node');
  const byKey = {
    [isPeerOnly ? 'tlsPeerCert' : 'tlsCert']: `${pair}.pem`,
    [isPeerOnly ? 'tlsPeerKey' : 'tlsKey']: `${pair}-key.pem`,
    tlsCa: fileNames.ca,
    authKeys: fileNames.authKeys,
    ...(values['authSigningKey'] === fileNames.signingKey && { authSigningKey: fileNames.signingKey }),
  };
  const named = Object.entries(byKey).flatMap(([key, file]) =>
    key in values ? { file, path: String(values[key]) } : [],
  );
  const asIs = (file: string): NodeFile => ({ file, path: file });
  return [asIs(configName(config.replica)), ...named, asIs(tokenName ?? fileNames.adminToken)];
}

/** What `member init` prints. */
export function memberSteps(member: PreparedMember): readonly string[] {
  const { host, config, values, isMember, endpoints, tokenName } = member;
  const { replica } = config;
  const file = `--config ${configName(replica)}`;
  const token = tokenName ?? fileNames.adminToken;
  const ca = ` --ca ${shellWord(String(values['tlsCa']))}`;
  const login = `--endpoints ${shellWord(endpoints.join(','))}${ca} --token-file ${token}`;
  const start = `  kimberlite start ${file}`;
  const others = [
    'functions',
    'machine',
    'site',
    ...(config.tlsPeerCert === undefined ? [] : ['tlsCert', 'tlsKey']),
  ].filter((key) => key in values);
  const joining = [
    `There, add the node${isMember === null ? ' if it is not a member' : ''}, and start it. Do not format it.`,
    `  kimberlite member add ${file} ${login}`,
    start,
    '',
    'To make it a voter:',
    // If clients see another certificate than peers, omit the CA flag. Without --config, the command would trust only
    // the cluster's CA, and refuse a public certificate.
    `  kimberlite member promote ${replica} ${config.tlsPeerCert === undefined ? login : login.replace(ca, '')}`,
    '',
  ];
  const moving = [
    `If replica ${replica} has lost its data, make sure that the old node can never run again. Then, on ${host}:`,
    `  kimberlite recover ${file} --old-machine-is-gone ${login}`,
    start,
    '',
    `To move it with its data instead, stop it, move its data directory to ${String(values['dataDir'])} there, and only start it.`,
    'The other nodes learn its new address when it connects.',
    '',
  ];
  return [
    `Copy these files to one directory on ${host}:`,
    `  ${filesOfMember(member)
      .map(({ file: name, path }) => (name === path ? name : `${name} (as ${path})`))
      .join(' ')}`,
    ...others.map((key) => `It also needs your file for \`${key}\`: ${String(values[key])}`),
    '',
    ...(isMember === true ? [] : joining),
    ...(isMember === false ? [] : moving),
    `Then delete ${token} from ${host}: it administers the cluster${tokenName === null ? '' : ' for a day'}.`,
    "Add the node's addresses to your clients' endpoints and to Prometheus.",
  ];
}
