import { join } from 'node:path';
import { type FunctionSource, NodeReleases, type ReleaseAnswer } from '@kimberlite/app-runtime';
import { type AdminRoute, replyJson } from '../admin/admin-route.ts';
import type { NodeAssembly } from './node-assembly.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';

export const createReleases = (node: NodeAssembly, configured: FunctionSource): NodeReleases =>
  new NodeReleases({
    directory: join(node.directory.path, 'releases'),
    replica: () => node.host.inspect(),
    functions: node.functions,
    configured,
    useSites: (directories) => node.site.use(directories),
    isPrimary: () => node.host.status()?.role === 'primary',
    stepDown: () => void node.actions.transfer(),
    maskSecrets: node.functions.maskSecrets,
    logger: node.logger,
    closed: node.closing.signal,
  });

export const releasesRoute = ({ releases }: NodeAssembly): AdminRoute => ({
  path: '/releases',
  method: 'GET',
  role: 'deploy',
  serve: async (_, response) => {
    const list = releases === undefined ? { releases: [], pending: null, allowsDeploys: false } : await releases.list();
    if (list !== null) replyJson(response, 200, list);
    else
      replyJson(response, 503, { ok: false, reason: 'this node is still catching up with the log; try again shortly' });
  },
});

/** Serves `/releases/ID/POSITION`. */
export async function answerDeploy({ releases }: NodeAssembly, route: string): Promise<ReleaseAnswer> {
  if (releases === undefined)
    return { ok: false, reason: 'it does not allow deploys; set `deploys: allow`, and restart it', again: false };
  const [, , id = '', position] = route.split('/');
  return releases.answer(id, Number(position));
}

/** Holds a request for a function, a route or the site while the node loads its release. */
export function serveWithRelease({ releases, api }: NodeAssembly, request: HttpRequest, response: HttpResponse): void {
  if (releases?.problem == null || /^\/v1\/(?!call\/)/.test(request.url ?? '')) return api.serve(request, response);
  void releases.ready().then((message) => {
    if (message === null) return api.serve(request, response);
    const error = { code: 'Unavailable', message, outcome: 'not-applied', retryable: true };
    response.setHeader('retry-after', '1');
    response.setHeader('connection', 'close');
    replyJson(response, 503, { ok: false, error });
  });
}
