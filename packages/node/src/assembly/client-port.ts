import { ActionConnection } from '@kimberlite/app-runtime';
import { isDeployRoute } from '../admin/action-socket.ts';
import { runAction } from '../admin/admin-actions.ts';
import { credentialsPath, loadedCredentials } from '../monitoring/diagnostics/routes.ts';
import { allowsClientPortActions } from '../config/config.ts';
import { HttpApi } from '../http-api/http-api.ts';
import { ClientNetwork } from '../client-port/client-network.ts';
import { switchPath } from '../moves/switch-keeper.ts';
import { InputScheduler } from '../network/client/input-scheduler.ts';
import { flushCorked } from '../network/cork-socket.ts';
import type { OriginCheck } from '../network/origin-check.ts';
import { SocketBudget } from '../network/socket-budget.ts';
import { webhookTestPath } from '../webhook/node-webhook.ts';
import { versionInForce } from './gateway-parts.ts';
import { moduleOutlinePath, outlineModule } from './module-outline.ts';
import { serveSwitch } from './move-parts.ts';
import type { NodeAssembly } from './node-assembly.ts';
import { answerDeploy, serveWithRelease } from './release-parts.ts';

/** Sends a due heartbeat at once. Call it during work that keeps timers from firing. */
function keepHeartbeat({ timers }: NodeAssembly): void {
  if (timers.fireIfDue('heartbeat')) flushCorked();
}

export function createInputScheduler(node: NodeAssembly): InputScheduler {
  const inputs = new InputScheduler({
    congested: () => keepHeartbeat(node),
    beforeLargeStep: (bytes) => {
      keepHeartbeat(node);
      node.pauses.announceInput(bytes);
    },
    used: (holder, ms) => node.host.chargeInput(holder, ms),
    rested: (ms) => node.metrics.count('client_input_rest_seconds_total', ms / 1000),
  });
  node.metrics.watchCounter('client_input_seconds_total', () => inputs.totalMs / 1000);
  return inputs;
}

export function createHttpApi(node: NodeAssembly, access: OriginCheck, budget: SocketBudget): HttpApi {
  return new HttpApi({
    site: node.site,
    fleet: node.fleet,
    actionCallers: node.actionCallers,
    access,
    budget,
    authenticator: node.security.authenticator,
    visitors: node.visitors,
    isPublic: (name) => node.functions.runner.isPublic(name),
    revocationOf: ({ caller, isVerified }) => node.host.access.revocationOf(caller, isVerified),
    inputs: node.inputs,
    subjectLimits: () => node.settings.subjectLimits,
    callWaitMs: (caller) => node.host.callWaitMs(caller),
    gateway: node.gateway,
    versionInForce: () => versionInForce(node),
    unreadBytesMax: node.config.clientQueueBytesTotal,
    logger: node.logger,
    metrics: node.metrics,
  });
}

export function createClientNetwork(node: NodeAssembly, access: OriginCheck, budget: SocketBudget): ClientNetwork {
  const { clusterId, replica, clientsMax, clientQueueBytes, clientQueueBytesTotal } = node.config;
  const { tls, authenticator } = node.security;
  return new ClientNetwork({
    fleet: node.fleet,
    serveActions: (socket) => new ActionConnection({ callers: node.actionCallers, ...socket }),
    access,
    tls,
    authenticator,
    visitors: node.visitors,
    authorize: node.guard.authorize,
    isStillAdmitted: node.guard.isStillAdmitted,
    output: node.functions.output,
    codec: node.codec,
    replica,
    connectionsMax: clientsMax,
    descriptorsMax: node.descriptors.clients,
    budget,
    request: (request, response) => {
      node.publicPorts?.dismiss(request, response);
      (request.url === switchPath ? serveSwitch : serveWithRelease)(node, request, response);
    },
    forwarding: node.peers.forwarding,
    members: () => node.members(),
    primary: () => {
      const status = node.host.status();
      return status?.primary === node.config.replica && status.role !== 'primary' ? undefined : status?.primary;
    },
    allowsActions: () => allowsClientPortActions(node.settings.current),
    act: async (route, meant) => {
      if (route === credentialsPath) return loadedCredentials(node);
      if (route === moduleOutlinePath) return outlineModule(node);
      if (route === webhookTestPath) return node.webhook.test();
      return isDeployRoute(route)
        ? answerDeploy(node, route)
        : runAction(node.actions, route, { meant, own: clusterId });
    },
    queueBytesMax: clientQueueBytes,
    queueBytesTotalMax: clientQueueBytesTotal,
    inputs: node.inputs,
    congested: () => keepHeartbeat(node),
    accepted: () => node.timers.deferred.noteAccepted(),
    opened: (connection) => node.host.clientOpened(connection),
    authenticated: (connection, credentials) => node.host.access.authenticated(connection, credentials),
    receive: (connection, frame) => node.host.receiveClientInSteps(connection, frame),
    closed: (connection, hasLeft) => node.host.clientClosed(connection, hasLeft),
    logger: node.logger,
    metrics: node.metrics,
  });
}
