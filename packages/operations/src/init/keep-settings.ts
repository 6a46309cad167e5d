import { basename, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isLoopback } from '@kimberlite/node';
import { fileNames, pairName, securityKeys } from '../directory/credential-files.ts';
import { readable } from '../directory/directory-login.ts';
import type { NewFile } from '../directory/new-files.ts';
import { readCredential } from '../directory/read-keys.ts';
import type { ClusterPlan } from './cluster-files.ts';
import { peerOf } from './keep-layout.ts';
import type { ConfigValues } from './node-config.ts';
import { isNodeKey, type OldCluster, type OldNode } from './old-cluster.ts';

type Warn = (text: string) => void;
type Values = Record<string, ConfigValues[string]>;

/** The old node that each host takes over from: the one that ran there, or else one whose host is gone. */
function predecessors(hosts: readonly string[], old: readonly OldNode[]): readonly (OldNode | undefined)[] {
  const left = [...old];
  const same = hosts.map((host) => {
    const index = left.findIndex((node) => peerOf(node).host === host);
    return index < 0 ? undefined : left.splice(index, 1)[0];
  });
  return same.map((node) => node ?? left.shift() ?? old[0]);
}

/**
 * The security settings to keep from an old node. A separate certificate for clients can stay, because only the one for
 * peers names the cluster.
 */
function securityValues(node: OldNode, host: string, replica: number, warn: Warn): Values {
  const { tlsCert = '', tlsKey = '', tlsPeerCert, tlsPeerName, authSigningKey } = node.values;
  const isSameHost = peerOf(node).host === host;
  const kept: Values = { ...(tlsPeerName && { tlsPeerName }), ...(authSigningKey && { authSigningKey }) };
  for (const key of ['tlsCa', 'authKeys']) {
    const [path, usual] = [node.values[key], securityKeys(replica)[key]];
    if (path === undefined || path === usual) continue;
    if (isSameHost) kept[key] = path;
    else warn(`on ${host}, ${key} is ${usual} in place of ${path}. Add to it what else that file held.`);
  }
  if (tlsPeerCert === undefined) return kept;
  if (!isSameHost) warn(`${host} is a new host. Check that the public certificate ${tlsCert} covers its name.`);
  const isNameTaken = [tlsCert, tlsKey].some((path) => /^(\.\/)?node-\d(-key)?\.pem$/.test(String(path)));
  const pair = pairName(replica, isNameTaken ? 'peer' : 'node');
  return { ...kept, tlsCert, tlsKey, tlsPeerCert: `${pair}.pem`, tlsPeerKey: `${pair}-key.pem` };
}

/**
 * The settings in which an old node differs from the old cluster's first node. The first node's settings are the
 * defaults for all restored nodes.
 */
function differingValues({ values }: OldNode, { settings }: OldCluster, plan: ClusterPlan): Values {
  const isOwn = (key: string): boolean =>
    !isNodeKey(key) && !['primaryZones', 'webhookFile'].includes(key) && !isDeepStrictEqual(values[key], settings[key]);
  const { allowedHosts, ...own } = Object.fromEntries(Object.entries(values).filter(([key]) => isOwn(key)));
  return { ...own, ...(allowedHosts && { allowedHosts: [...new Set([plan.extraHosts ?? [], allowedHosts].flat())] }) };
}

const fileKeys = ['tlsCert', 'tlsKey', 'tlsCa', 'authKeys', 'authSigningKey'];

/** The operator's own files that these settings name, which a restore does not generate. */
export const ownFilesIn = (values: ConfigValues): readonly (readonly [key: string, path: string])[] =>
  fileKeys.flatMap((key) => {
    const path = values[key];
    return typeof path !== 'string' || Object.values<string>(fileNames).includes(path) ? [] : [[key, path] as const];
  });

/**
 * Gives each node the settings of its predecessor, except those that flags have `given`, and copies the files that they
 * name.
 */
export function withOwnSettings(plan: ClusterPlan, old: OldCluster, given: ConfigValues, warn: Warn): ClusterPlan {
  const copies = new Map<string, NewFile>();
  const ownSettings = predecessors(plan.hosts, old.nodes).map((node, replica): ConfigValues => {
    if (node === undefined) return {};
    const host = plan.hosts[replica] ?? '';
    const values = { ...differingValues(node, old, plan), ...securityValues(node, host, replica, warn) };
    for (const key of Object.keys(given)) delete values[key];
    for (const [key, name] of ownFilesIn(values)) {
      const path = resolve(old.directory, name);
      const [text] = readable([path], readCredential);
      // The file may exist only on the node's host.
      if (text === undefined) continue;
      if (basename(name) === name) copies.set(name, { name, text, isSecret: text.includes('PRIVATE KEY') });
      // Use the absolute path for a local node. It runs from the new directory, where the relative path would lead
      // elsewhere.
      else if (isLoopback(host)) values[key] = path;
    }
    return values;
  });
  return { ...plan, ownSettings, copies: [...copies.values()] };
}
