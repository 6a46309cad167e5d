import { encodeSchemaExports } from '@kimberlite/app-runtime';
import { publicOrigins } from '../config/public-config.ts';
import { authModeOf } from '../config/security-config.ts';
import type { NodeAssembly } from './node-assembly.ts';

/** The admin route that returns a `ModuleOutline`. It is served on the client port. */
export const moduleOutlinePath = '/module';

/**
 * What a tool needs to give a new tenant the running application, without having its code. It holds no secret's value.
 */
export interface ModuleOutline {
  readonly ok: true;
  /** The module's hash, as `status` shows it. */
  readonly hash: string;
  /** The module's schema, in the form that `decodeSchemaExports` reads. */
  readonly schema: string;
  readonly actions: readonly string[];
  readonly routes: readonly { readonly name: string; readonly pattern: string }[];
  /** The variables of `secretsFile`. */
  readonly secretNames: readonly string[];
  /** The origins of `domains`. */
  readonly origins: readonly string[];
  readonly verifiesTokens: boolean;
  /** Whether a tenant that `publicTenants` does not name refuses callers without a token. */
  readonly refusesVisitors: boolean;
}

export async function outlineModule(
  node: NodeAssembly,
): Promise<ModuleOutline | { ok: false; reason: string; again: boolean }> {
  const problem = await node.releases?.ready();
  const { module } = node.functions;
  if (problem != null || module === null)
    return { ok: false, reason: problem ?? 'it runs no module of functions', again: false };
  const functions = Object.entries(module.functions);
  return {
    ok: true,
    hash: module.hash,
    schema: encodeSchemaExports(module.exports),
    actions: functions.flatMap(([name, { kind }]) => (kind === 'action' ? name : [])),
    routes: functions.flatMap(([name, each]) => (each.kind === 'route' ? { name, pattern: each.pattern } : [])),
    secretNames: node.secrets?.names ?? [],
    origins: publicOrigins(node.config),
    verifiesTokens: authModeOf(node.config) !== null,
    refusesVisitors: !node.visitors.admits('all'),
  };
}
