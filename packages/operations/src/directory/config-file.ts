import { explainProblems, loadConfig, type NodeConfig } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';

/** Loads a configuration from the file alone, ignoring environment variables. */
export function configOfFile(file: string): NodeConfig {
  const loaded = loadConfig({ file });
  if (loaded.ok) return loaded.value.config;
  throw fail('ConfigInvalid', `${file} cannot be used:\n${explainProblems(loaded.error)}`);
}
