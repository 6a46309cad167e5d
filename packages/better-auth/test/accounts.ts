import { defineFunctions, query, route, z } from '@kimberlite/functions';
import { startDatabase } from '@kimberlite/testing';
import { onTestFinished } from 'vitest';
import { defineAuth } from '../src/index.ts';

export const ada = { name: 'Ada', email: 'ada@example.com', password: 'correct horse' };

/** A node with sign-in, and browsers that keep their cookies. */
export async function startAccounts(options = {}, edition?: '0.6') {
  const links: string[] = [];
  const keepLink = async ({ token }) => void links.push(token);
  const password = { hash: async (given) => given, verify: async (given) => given.hash === given.password };
  const auth = defineAuth({
    emailAndPassword: {
      enabled: true,
      password: { hash: password.hash, verify: (given) => password.verify(given) },
      sendResetPassword: keepLink,
    },
    emailVerification: { sendVerificationEmail: keepLink },
    user: { deleteUser: { enabled: true } },
    rateLimit: { enabled: false },
    logger: { disabled: true },
    ...options,
  });
  let work;
  const functions = {
    ...auth.functions,
    me: query(z.object({}), ({ caller }) => caller.id),
    work: route('GET /work', async (context) => Response.json(await work(context).catch(String))),
  };
  const db = await startDatabase({ functions: defineFunctions(functions, { edition }) });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).migrate(auth.tables);
  const table = (name: string) => db.tenant(1).table(name);
  const rowsOf = async (name: string) => (await table(name).query()).rows;
  const post = (path: string, body: object, more = {}) =>
    fetch(db.url + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...more },
      body: JSON.stringify(body),
    });

  function browser() {
    const jar = new Map<string, string>();
    const cookie = () => [...jar.values()].join('; ');
    async function send(path: string, body?: object, more = {}) {
      const headers = { origin: db.url, cookie: cookie(), ...more };
      const response = await (body
        ? post(`/api/auth/${path}`, body, headers)
        : fetch(`${db.url}/api/auth/${path}`, { headers }));
      for (const line of response.headers.getSetCookie()) jar.set(line.split('=')[0], line.split(';')[0]);
      return { status: response.status, body: await response.json().catch(() => null) };
    }
    return { jar, cookie, send, token: async () => (await send('kimberlite-token')).body };
  }

  async function enter(how: 'up' | 'in', who = ada) {
    const tab = browser();
    return { ...tab, ...(await tab.send(`sign-${how}/email`, who)) };
  }

  return {
    auth,
    db,
    links,
    password,
    table,
    rowsOf,
    browser,
    enter,
    exec: async (command: object) => (await post('/v1/exec', [command])).status,
    statusOf: async (token: string) => (await post('/v1/call/me', {}, { authorization: `Bearer ${token}` })).status,
    inRoute: async (given, tenantId = 1) => (
      (work = given), (await fetch(`${db.url}/work?tenantId=${tenantId}`)).json()
    ),
  };
}
