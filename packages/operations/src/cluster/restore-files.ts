import { randomUUID } from 'node:crypto';
import { fileNames } from '../directory/credential-files.ts';
import type { NewFile } from '../directory/new-files.ts';
import { layout } from '../hosts/index.ts';
import { clusterFiles } from '../init/cluster-files.ts';
import { newClusterId } from '../init/defaults.ts';
import { layoutOf } from '../init/keep-layout.ts';
import { withOwnSettings } from '../init/keep-settings.ts';
import type { ConfigValues } from '../init/node-config.ts';
import { readOldCluster } from '../init/old-cluster.ts';
import type { Messages } from '../messages.ts';
import type { DraftDirectory } from './draft.ts';
import { knownHostsName } from './known-hosts.ts';
import type { NodeEntry } from './model.ts';
import { recordFile, recordName } from './record.ts';
import { filesOfReplica } from './removed-hosts.ts';
import { specName } from './spec.ts';

const keptKeys: readonly string[] = [fileNames.ca, fileNames.caKey, fileNames.signingKey, fileNames.authKeys];

/**
 * The files to write and to remove in the cluster's directory when a restore replaces the old cluster with a new one.
 * The keys and secrets are kept, so the application's users stay signed in. So are the nodes' settings, except those
 * that `isDropped` names.
 */
export async function successorFiles(
  directory: DraftDirectory,
  entries: readonly NodeEntry[],
  addresses: readonly string[],
  messages: Messages,
  isDropped: (key: string) => boolean = () => false,
): Promise<{ files: NewFile[]; obsolete: string[] }> {
  const old = readOldCluster(directory.path);
  const warn = (text: string): void => messages.warn(`warning: ${text}`);
  // A host of the old cluster keeps its replica number where possible, and therefore its ports.
  const kept = addresses.map(
    (_, n) => entries.find(({ replica, address }) => replica === n && addresses.includes(address))?.address,
  );
  const others = addresses.filter((address) => !kept.includes(address));
  const hosts = kept.map((address) => address ?? others.shift() ?? '');
  const isSameHosts = hosts.every((host) => entries.some(({ address }) => address === host));
  // Drop the warnings about the layout, because they name flags of another command, `kimberlite restore`.
  const places = layoutOf(
    { hosts, dataDir: isSameHosts ? undefined : layout.node.stateDirectory },
    old.nodes,
    () => {},
  );
  const plan = { clusterId: newClusterId(), hosts, ...places, settings: old.settings };
  const inherited = withOwnSettings(plan, old, {}, warn);
  const keep = (values: ConfigValues = {}) =>
    Object.fromEntries(Object.entries(values).filter(([key]) => !isDropped(key)));
  const settings = { settings: keep(inherited.settings), ownSettings: (inherited.ownSettings ?? []).map(keep) };
  const generated = await clusterFiles({ ...inherited, ...settings }, old.keys);
  const edited = directory.changed.map((name) => ({ name, text: directory.read(name), isSecret: name !== specName }));
  return {
    files: [
      ...edited,
      ...generated.filter(({ name }) => !keptKeys.includes(name)),
      recordFile({ phase: 'new', revisions: [randomUUID()] }),
    ],
    obsolete: [
      ...entries.flatMap(({ replica }) => filesOfReplica(replica)),
      fileNames.adminToken,
      recordName,
      knownHostsName,
    ],
  };
}
