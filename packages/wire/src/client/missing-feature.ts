import { protocolVersion, protocolVersionOldest, releaseOfVersion } from '@kimberlite/base';
import { changeBytesMax, type ClientCommand, type KernelError } from '@kimberlite/language';
import { validateInVersion } from '@kimberlite/language/validation';

// The error texts for a feature that the cluster's protocol version lacks. Nodes and the SDK share them.

export interface MissingFeature {
  /** The protocol version that introduced the feature. */
  readonly version: number;
  readonly message: string;
}

export const needsVersion = (feature: string, version: number): MissingFeature => ({
  version,
  message: `${feature} needs protocol version ${version} (release ${releaseOfVersion[version]} or later), which is not in force; upgrade and start every node, then retry when \`kimberlite status --json\` shows versionInForce ${version}`,
});

/**
 * Names the feature that a command needs, for an error message. `path` is the field at which the older protocol version
 * rejects the command.
 */
function featureOf(command: ClientCommand, path: string): string {
  if (command.type === 'Query' && (path === 'table' || path === '')) return command.query.table;
  if (path === 'retainBytes') return `retainBytes above ${changeBytesMax}`;
  if (path !== 'type') return `${path || 'the command'} uses a feature that`;
  return command.type === 'Transaction' ? 'this type of command' : command.type;
}

/** Explains `error`, with which the protocol version before `version` rejects a valid command. */
export function explainRejection(command: ClientCommand, error: KernelError, version: number): MissingFeature {
  const feature = featureOf(command, 'path' in error ? error.path : '');
  return needsVersion(error.at === undefined ? feature : `${error.at}: ${feature}`, version);
}

/** The newest feature that a command uses. Null if every supported version accepts the command, or none does. */
export function newestFeature(command: ClientCommand): MissingFeature | null {
  for (let version = protocolVersion; version >= protocolVersionOldest; version--) {
    const checked = validateInVersion(command, version);
    if (!checked.ok) return version === protocolVersion ? null : explainRejection(command, checked.error, version + 1);
  }
  return null;
}
