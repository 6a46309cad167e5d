import { once } from 'node:events';
import { createServer, request as httpRequest, type ServerResponse } from 'node:http';
import { cleanUp } from '../../support/cleanup.ts';
import { freePort } from '../../support/ports.ts';
import { singleNode, workspace } from './fixture.ts';

/** A node whose advertised admin port is a proxy. `alter` may answer in its place, or return a changed body. */
export async function behindProxy(
  alter: (url: string, body: Buffer, response: ServerResponse) => Buffer | null,
  beforeRequest = async (_url: string): Promise<void> => {},
) {
  const space = workspace();
  const port = await freePort();
  const node = await singleNode(space, { advertisedAdmin: `http://127.0.0.1:${port}` });
  const proxy = createServer(async (request, response) => {
    const { url = '', method, headers } = request;
    await beforeRequest(url);
    const upstream = httpRequest(`${node.admin}${url}`, { method, headers, agent: false }, (answer) => {
      response.statusCode = answer.statusCode ?? 500;
      answer.on('error', () => {}).on('end', () => response.end());
      answer.on('data', (chunk) => {
        const altered = response.destroyed || response.writableEnded ? null : alter(url, chunk, response);
        if (altered !== null) response.write(altered);
      });
    });
    request.pipe(upstream.on('error', () => response.destroy()));
    response.on('close', () => upstream.destroy());
  });
  cleanUp(() => void proxy.close().closeAllConnections());
  await once(proxy.listen(port, '127.0.0.1'), 'listening');
  return { space, node, backup: () => space.json('backup', 'copy', '--endpoints', node.endpoint) };
}
