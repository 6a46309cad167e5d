import { createPublicKey } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { explainProblems, type NodeConfig, parseConfigText } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { configOfFile } from '../directory/config-file.ts';
import { fileNames } from '../directory/credential-files.ts';
import { readAuthority, readCredential, readSigningKey } from '../directory/read-keys.ts';
import type { ClusterKeys } from './cluster-files.ts';
import type { ConfigValues } from './node-config.ts';

/** Keys that `init` derives for each node. */
export const isNodeKey = (key: string): boolean =>
  /^(clusterId|replicas?|dataDir|zone|client|peer|admin|advertised\w+|tls(?!Mode)\w+|authKeys)$/.test(key);

export interface OldNode {
  readonly config: NodeConfig;
  /** The configuration's values as they are written in its file. */
  readonly values: ConfigValues;
}

/** What a restored cluster keeps from the directory that `init` wrote for the old one. */
export interface OldCluster {
  readonly directory: string;
  readonly keys: ClusterKeys;
  /** The first node's settings as written, so that relative paths stay relative. */
  readonly settings: ConfigValues;
  /** In the order of their replicas. */
  readonly nodes: readonly OldNode[];
}

function readKeys(directory: string): ClusterKeys {
  const path = (name: keyof typeof fileNames): string => join(directory, fileNames[name]);
  const privateKey = readSigningKey(path('signingKey'));
  const publicKey = readCredential(path('authKeys'));
  const own = createPublicKey(privateKey).export({ type: 'spki', format: 'der' }).toString('base64');
  if (!publicKey.replace(/\s/g, '').includes(own)) {
    const problem = `${path('authKeys')} lacks the public key of ${path('signingKey')}.`;
    throw fail('KeyInvalid', problem, 'Use matching files, or omit --reuse or --fleet to get new keys.');
  }
  const authority = readAuthority(path('ca'), path('caKey'));
  return { authority, trusted: readCredential(path('ca')), signingKey: { privateKey, publicKey } };
}

function readNode(file: string): OldNode {
  // Validating the file first proves that each value is a text or a list of texts, as the cast below assumes.
  const config = configOfFile(file);
  const values = parseConfigText(readCredential(file), file);
  if (!values.ok) throw fail('ConfigInvalid', explainProblems(values.error));
  return { config, values: values.value as ConfigValues };
}

export function readOldCluster(directory: string): OldCluster {
  const keys = readKeys(directory);
  const names = readdirSync(directory).filter((each) => /^node-\d\.yaml$/.test(each));
  const nodes = names.sort().map((name) => readNode(join(directory, name)));
  const shared = Object.entries(nodes[0]?.values ?? {}).filter(([key]) => !isNodeKey(key));
  return { directory, keys, settings: Object.fromEntries(shared), nodes };
}
