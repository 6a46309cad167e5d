import { existsSync, readdirSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileNames, pairName } from '../directory/credential-files.ts';
import { digestOf, layout } from '../hosts/index.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { DraftDirectory } from './draft.ts';
import { acmeCaName } from './https.ts';
import { copiedNames } from './node-files.ts';
import type { HostControl } from './ports.ts';
import { webhookName } from './webhook.ts';

/** The names that `up` gives the files of any node. An operator may use them too, so a name alone proves nothing. */
const usualNames = [
  ...Array.from({ length: 10 }, (_, replica) => replica)
    .flatMap((replica) => [pairName(replica, 'node'), pairName(replica, 'peer')])
    .flatMap((pair) => [`${pair}.pem`, `${pair}-key.pem`]),
  ...[fileNames.ca, fileNames.authKeys, fileNames.signingKey, acmeCaName, webhookName],
];

const pathOf = (name: string): string => posix.join(layout.node.configDirectory, name);

/**
 * The files that `up` has copied to a host from the cluster's directory, which has them or has retired them. The host's
 * configuration names those in use. One that an earlier configuration left behind is recognised by its content.
 */
export async function copiedTo(
  control: Pick<HostControl, 'fileStates'>,
  directory: DraftDirectory,
  config: ConfigValues,
): Promise<readonly string[]> {
  const retired = directory.file('retired');
  const folders = ['', ...(existsSync(retired) ? readdirSync(retired) : []).map((each) => join('retired', each))];
  const originalsOf = (name: string): readonly string[] =>
    folders.map((folder) => join(folder, name)).filter((path) => directory.has(path));
  const inUse = copiedNames({ has: (name) => originalsOf(name).length > 0 }, config);
  const others = usualNames.filter((name) => !inUse.includes(name));
  const states = await control.fileStates(others.map(pathOf));
  const isCopy = (name: string): boolean => {
    const state = states.get(pathOf(name));
    return state !== undefined && originalsOf(name).some((path) => digestOf(directory.read(path)) === state.digest);
  };
  return [...inUse, ...others.filter(isCopy)];
}
