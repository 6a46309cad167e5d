import { pack } from '@kimberlite/wire/client';
import { proofHeader } from '../fleet/fleet.ts';
import { unrestricted } from '../gateway/call-server.ts';
import { SwitchKeeper } from '../moves/switch-keeper.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';
import type { NodeAssembly } from './node-assembly.ts';

/** The identity with which the node itself submits the steps of a tenant's move to another cluster. */
const sender = { caller: { ...unrestricted, issuer: '(node)' }, address: '(node)', isEncrypted: false };

export function createSwitchKeeper(node: NodeAssembly): SwitchKeeper {
  return new SwitchKeeper({
    fleet: node.fleet,
    cluster: node.config.clusterId,
    isPrimary: () => node.host.status()?.role === 'primary',
    takeStep: async (step, timeoutMs) => {
      const to = { sender, tenantId: 0, deadlineMs: performance.now() + timeoutMs };
      const command = { packed: pack(step), replyShare: 0, isQuery: false, hasId: false, tenantId: 0 };
      const result = await node.gateway.command(to, 'moves', command);
      return result.type === 'outcome';
    },
    logger: node.logger,
  });
}

export function serveSwitch({ switches }: NodeAssembly, request: HttpRequest, response: HttpResponse): void {
  void switches.answer(request).then((proof) => {
    if (proof !== null) response.setHeader(proofHeader, proof);
    response.writeHead(proof === null ? 409 : 200, { connection: 'close', 'content-length': 0 }).end();
  });
}
