import { createPublicKey } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { fingerprintOf } from '@kimberlite/auth/verifier';
import { hasSignOuts, type KernelState } from '@kimberlite/kernel';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import type { NodeParts } from '../monitoring/node-parts.ts';
import { stateSize } from '../monitoring/state-size.ts';
import { authModeOf } from '../config/security-config.ts';
import type { Profile } from './protocol.ts';

/** The keys that decide whether a provider's token is accepted, and what it grants. */
const providerKeys = [
  'authIssuer',
  'authAudienceClaim',
  'authGrantClaim',
  'authRoleClaim',
  'authRoles',
  'authTenantClaim',
  'authTenants',
] as const;

/** Returns the fingerprint of the signing key in this file, or null if there is no readable key. */
async function signingKeyIn(path: string | undefined): Promise<string | null> {
  try {
    return path === undefined ? null : fingerprintOf(createPublicKey(decodeTextFile(await readFile(path))));
  } catch {
    return null;
  }
}

export async function profileOf(parts: NodeParts, state: KernelState, tenantId: number): Promise<Profile> {
  const config = parts.settings.current;
  const { tls, tokenKeys } = parts.security.loaded();
  const size = stateSize(parts);
  return {
    authorities: [...(tls?.authorities.fingerprints ?? [])],
    root: tls?.certificates.find(({ role }) => role === 'node')?.root ?? null,
    authMode: authModeOf(config),
    tokenKeys: [...(tokenKeys?.fingerprints ?? [])],
    signingKey: await signingKeyIn(config.authSigningKey),
    audience: config.authAudience ?? null,
    provider:
      config.authIssuer === undefined
        ? null
        : Object.fromEntries(providerKeys.map((key) => [key, hashOf(config[key])])),
    isPublic: config.publicTenants?.some((each) => each === 'all' || each === tenantId) ?? false,
    hasSignOuts: hasSignOuts(state, tenantId),
    origins: [...(config.allowedOrigins ?? [])],
    budgetFreeBytes: size === null ? 0 : Math.max(0, size.budgetBytes - size.usedBytes),
    diskSpareBytes: parts.host.spareSpace.bytes ?? null,
    nowMs: Math.max(Date.now(), Math.floor(state.timestamp / 1000)),
  };
}

/** Hashes a setting, because one such as a mapping of tenants can be too large to send. */
const hashOf = (value: unknown): string => nodeHasher(Buffer.from(JSON.stringify(value ?? null)));
