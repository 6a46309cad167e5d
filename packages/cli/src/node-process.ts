import {
  explainProblems,
  formatNode as formatDirectory,
  loadConfig,
  type LoadedConfig,
  type NodeConfig,
  StartError,
} from '@kimberlite/node';
import { CliFailure, fail } from '@kimberlite/tooling';
import type { Context } from './context.ts';

/** Configuration keys that were given as flags, and the --config file. */
export type NodeFlags = Readonly<Record<string, unknown>> & { readonly config?: string };

export function readConfig(context: Context, flags: NodeFlags): ReturnType<typeof loadConfig> {
  const { config: given, json: _json, cluster: _cluster, login: _login, ...keys } = flags;
  return loadConfig({ file: given ?? context.env['KIMBERLITE_CONFIG'], env: context.env, flags: keys });
}

export function configFrom(context: Context, flags: NodeFlags): LoadedConfig {
  const loaded = readConfig(context, flags);
  if (loaded.ok) return loaded.value;
  throw new CliFailure({
    code: 'ConfigInvalid',
    message: `The configuration cannot be used:\n${explainProblems(loaded.error)}`,
    problems: loaded.error,
  });
}

export async function formatNode(config: NodeConfig): Promise<void> {
  try {
    await formatDirectory(config);
  } catch (error) {
    if (error instanceof StartError) throw fail('CannotFormat', error.message);
    throw error;
  }
}
