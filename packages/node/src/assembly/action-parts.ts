import { resolve } from 'node:path';
import { ActionCallers, NodeActions, RunCalls, TokenSigner } from '@kimberlite/app-runtime';
import { publicOrigins } from '../config/public-config.ts';
import type { StartOptions } from './running-node.ts';
import type { NodeAssembly } from './node-assembly.ts';

export function createAppActions(node: NodeAssembly, { issuedTokens, inMemory }: StartOptions): NodeActions {
  const { config, functions, logger, metrics } = node;
  const signer = new TokenSigner({
    config,
    issuedTokens,
    problemOf: async (token) => {
      const login = await node.security.authenticator.login(token, undefined);
      return login.ok ? null : login.error.message;
    },
  });
  const calls = new RunCalls({ signer, gateway: () => node.gateway, startedCalls: functions?.runner.startedCalls });
  const spoolDirectory = inMemory === true ? undefined : resolve(node.directory.path);
  return new NodeActions({
    spoolDirectory,
    config,
    origin: publicOrigins(config)[0],
    functions,
    calls,
    logger,
    metrics,
    hasTestClock: node.hasTestClock,
  });
}

export const createActionCallers = (node: NodeAssembly): ActionCallers =>
  new ActionCallers({
    actions: node.appActions,
    callers: () => node.api.callers,
    releaseReady: () => node.releases?.ready(),
    mayMissRevocations: () => node.host.access.mayMissRevocations,
    grantDenial: (caller, tenantId, name) =>
      node.host.access.authorizeCall(caller, { tenantId, name, input: '' })?.message ?? null,
    movedError: (tenantId) => node.fleet.movedError(tenantId),
    denied: (caller, reason) => node.host.access.audit.denial(caller, reason),
  });
