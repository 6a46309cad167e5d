import type { NodeConfig } from '../../config/config.ts';
import { type ConfigKeyName, type ConfigValues, keyDefinitions, keyNames } from '../../config/config-keys.ts';

function show<Key extends ConfigKeyName>(key: Key, value: ConfigValues[Key] | undefined): unknown {
  return value === null || value === undefined ? null : keyDefinitions[key].report(value);
}

/** The configuration without secrets, for a bug report. A key that is not set is null. */
export const shareableConfig = (config: NodeConfig): Readonly<Record<string, unknown>> =>
  Object.fromEntries(keyNames.map((key) => [key, show(key, config[key])]));
