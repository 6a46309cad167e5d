import { functionSourceOf, logModuleWarnings, NodeSecrets } from '@kimberlite/app-runtime';
import { abandon, listen, run } from './assembly/lifecycle.ts';
import { NodeAssembly } from './assembly/node-assembly.ts';
import { formatInMemory } from './format-node.ts';
import { loadMachine } from './machine/load-machine.ts';
import type { RunningNode, StartOptions } from './assembly/running-node.ts';
import { loadSecurityFiles } from './security/node-security.ts';
import { openDataDirectory } from './storage/data-directory.ts';
import { refuseUnfinishedRestore } from './storage/restore-marker.ts';

export type { RunningNode, StartOptions };

/**
 * Starts a node in this process. On failure, closes what it opened and rejects with a `StartError` or `ListenError`
 * that names the fix.
 */
export async function startNode(options: StartOptions): Promise<RunningNode> {
  const { config, inMemory = false } = options;
  const securityFiles = loadSecurityFiles(config);
  const secrets = config.secretsFile === undefined ? undefined : new NodeSecrets(config.secretsFile);
  const program = options.machine ?? (config.machine === undefined ? null : await loadMachine(config.machine));
  const functions = await functionSourceOf(options.config.functions, options.functions);
  if (!inMemory) refuseUnfinishedRestore(config.dataDir);
  const directory = await (inMemory ? formatInMemory(config) : openDataDirectory(config.dataDir));
  const node = new NodeAssembly(options, directory, securityFiles, program, functions, secrets);
  if (program !== null) logModuleWarnings(node.logger, program);
  node.backups.replacement.log();
  try {
    await listen(node);
    await node.replayGuard?.check();
  } catch (error) {
    await abandon(node);
    throw error;
  }
  return run(node);
}
