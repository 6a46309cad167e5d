import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { serve } from '@hono/node-server';
import { Hono } from 'hono';
import { cleanUp } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';

/** The only account at the OAuth provider. */
export const grace = { id: 'grace', name: 'Grace', email: 'grace@example.com', email_verified: true };

/** The authorization code flow with PKCE. */
function oauthProvider(clientSecret: string): Hono {
  const requestsByCode = new Map<string, Record<string, string>>();
  const accessToken = randomUUID();
  const page =
    '<link rel="icon" href="data:,"><h1>Directory</h1><form method="post"><button>Continue as Grace</button></form>';
  return new Hono()
    .get('/authorize', (c) => c.html(page))
    .post('/authorize', (c) => {
      const [code, request] = [randomUUID(), c.req.query()];
      requestsByCode.set(code, request);
      return c.redirect(`${request.redirect_uri}?${new URLSearchParams({ code, state: request.state })}`, 303);
    })
    .post('/token', async (c) => {
      const given = await c.req.parseBody<Record<string, string>>();
      const request = requestsByCode.get(given.code);
      requestsByCode.delete(given.code);
      const isValid =
        request?.code_challenge === createHash('sha256').update(given.code_verifier).digest('base64url') &&
        request.redirect_uri === given.redirect_uri &&
        given.client_secret === clientSecret;
      return isValid
        ? c.json({ access_token: accessToken, token_type: 'Bearer' })
        : c.json({ error: 'invalid_grant' }, 400);
    })
    .get('/user', (c) =>
      c.req.header('authorization') === `Bearer ${accessToken}` ? c.json(grace) : c.body(null, 401),
    );
}

export interface Services {
  /** The variables that every node needs. */
  readonly env: Readonly<Record<string, string>>;
  /** Waits for the first mail to an address, and returns its link. */
  readonly linkFor: (email: string) => Promise<string>;
}

/**
 * Runs an OAuth provider and a mail sink until the calling test ends. The nodes and the browser must reach `hostname`.
 */
export async function startServices(hostname = '127.0.0.1'): Promise<Services> {
  const secret = randomUUID();
  const mails: { to: string; text: string }[] = [];
  const { fetch } = new Hono().route('/oauth', oauthProvider(secret)).post('/mail', async (c) => {
    mails.push(await c.req.json());
    return c.body(null, 204);
  });
  const server = serve({ fetch, hostname, port: 0, overrideGlobalObjects: false });
  cleanUp(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const url = `http://${hostname}:${server.address().port}`;
  return {
    env: { OAUTH_URL: `${url}/oauth`, OAUTH_SECRET: secret, MAIL_URL: `${url}/mail` },
    async linkFor(email) {
      const find = () => mails.find(({ to }) => to === email);
      await until(`${email} has mail`, () => find() !== undefined);
      return find().text;
    },
  };
}
