import { protocolVersion } from '@kimberlite/base';
import type { StatusWarning } from '@kimberlite/wire';

/**
 * Warns if `protocolVersionMax` keeps the cluster from using a newer protocol version, or if a version above that limit
 * is already in force.
 */
export function versionHoldWarnings(max: number | undefined, inForce: number): readonly StatusWarning[] {
  if (max === undefined || max >= protocolVersion) return [];
  if (inForce > max) {
    const message = `protocolVersionMax is ${max}, but version ${inForce} is already in force and cannot be lowered; remove the key`;
    return [{ code: 'protocol-not-held', message }];
  }
  const message =
    `the protocol version is held at ${max}, so nodes can still roll back; ` +
    `remove protocolVersionMax on every node to activate version ${protocolVersion}`;
  return [{ code: 'protocol-held', message }];
}
