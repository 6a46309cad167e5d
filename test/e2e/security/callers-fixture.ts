import https from 'node:https';
import { text } from 'node:stream/consumers';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';

/** A secure cluster with the tenants 1 and 2, of which the first is public. */
export async function startPublicCluster(count, functions, settings = {}) {
  const cluster = await SecureCluster.format(count);
  cluster.functions = functions;
  for (const replica of cluster.replicas) await cluster.restart(replica, { publicTenants: ['1'], ...settings });
  await cluster.settled();
  const db = await cluster.connect();
  for (const tenantId of [1, 2]) await createNotes(db, tenantId);
  const { primary } = (await cluster.status()).replicas[0];
  const backup = (primary + 1) % count;
  const agent = new https.Agent({ keepAlive: true, maxSockets: 32, ca: cluster.ca });
  cluster.clients.push({ close: () => agent.destroy() });

  const post = (path, input, token, more = {}, replica = backup) =>
    new Promise((resolve, reject) => {
      const headers = {
        'content-type': 'application/json',
        ...(token && { authorization: `Bearer ${token}` }),
        ...more,
      };
      const answered = async (response) => ({
        status: response.statusCode,
        headers: response.headers,
        ...JSON.parse(await text(response)),
      });
      https
        .request(cluster.endpoint(replica, 'https') + path, { method: 'POST', headers, agent }, (response) =>
          resolve(answered(response)),
        )
        .on('error', reject)
        .end(JSON.stringify(input));
    });
  const userToken = (subject, more = {}) => cluster.token({ role: 'call', tenantId: 1, subject, ...more });
  const apiOf = async (token, tenantId = 1) => (await cluster.connect({ token })).tenant(tenantId).functions();
  return { cluster, db, primary, backup, post, userToken, apiOf };
}
