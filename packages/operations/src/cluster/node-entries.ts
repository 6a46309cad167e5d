import { checkConfig, explainProblems, parseConfigText } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import { canonicalHost } from '../directory/canonical-host.ts';
import { configName } from '../directory/cluster-directory.ts';
import { fileNames } from '../directory/credential-files.ts';
import { layout } from '../hosts/index.ts';
import { clusterFiles } from '../init/cluster-files.ts';
import { basePortDefault, deploySettings, newClusterId } from '../init/defaults.ts';
import type { ConfigValues } from '../init/node-config.ts';
import type { DraftDirectory } from './draft.ts';
import type { NodeEntry } from './model.ts';
import { readRecord, recordFile } from './record.ts';

export function readEntry(directory: DraftDirectory, name: string): NodeEntry {
  const path = directory.file(name);
  const values = parseConfigText(directory.read(name), path);
  if (!values.ok) throw fail('ConfigInvalid', explainProblems(values.error));
  const checked = checkConfig(values.value);
  if (!checked.ok) throw fail('ConfigInvalid', `${path} cannot be used:\n${explainProblems(checked.error)}`);
  const { replica, replicas } = checked.value.config;
  if (name !== configName(replica))
    throw fail('ConfigInvalid', `${path} is for replica ${replica}.`, 'Correct or rename it.');
  const host = replicas[replica]?.host ?? '';
  return { replica, address: canonicalHost(host) ?? host, base: { ...values.value } as ConfigValues };
}

/**
 * Reads the directory's node-N.yaml files, ordered by replica. Empty if the cluster's files are still to be generated.
 */
export function readEntries(directory: DraftDirectory): readonly NodeEntry[] {
  const wasInterrupted = readRecord(directory).phase === 'generating' && !directory.changed.includes(configName(0));
  if (wasInterrupted) return [];
  const entries = directory
    .names()
    .filter((name) => /^node-\d\.yaml$/.test(name))
    .map((name) => readEntry(directory, name));
  if (new Set(entries.map(({ base }) => base['clusterId'])).size <= 1) return entries;
  const fix = "Move the other cluster's files out of it.";
  throw fail('WrongCluster', `The node-N.yaml files in ${directory.path} belong to different clusters.`, fix);
}

/**
 * Adds a .gitignore, because the directory holds keys and often lies inside a project. It does nothing if the directory
 * is itself a repository or a project, which the operator has then chosen.
 */
export function keepOutOfGit(directory: DraftDirectory): void {
  if (['.gitignore', '.git', 'package.json'].some((name) => directory.has(name))) return;
  const text = '# These files give full access to the cluster. Keep a copy of them somewhere private.\n*\n';
  directory.write({ name: '.gitignore', text, isSecret: false });
}

/** Adds what `init --deploys` would write. */
export async function generateEntries(directory: DraftDirectory, hosts: readonly string[]): Promise<void> {
  const keys = readRecord(directory).phase === 'generating' ? [] : [fileNames.caKey, fileNames.signingKey];
  const taken = ['package.json', '.git', ...keys].find((name) => directory.has(name));
  if (taken !== undefined) {
    const fix = 'A new cluster needs a directory of its own for its keys. Name one with --cluster.';
    throw fail('FileExists', `${directory.path} has no node-N.yaml, but already holds ${taken}.`, fix);
  }
  const dataDir = layout.node.stateDirectory;
  const plan = { clusterId: newClusterId(), hosts, basePort: basePortDefault, dataDir, settings: deploySettings };
  directory.write(recordFile({ phase: 'generating', revisions: [] }), ...(await clusterFiles(plan)));
}
