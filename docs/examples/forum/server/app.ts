// The module that the nodes load. Its actions and routes do what is slow or needs the network.
import { action, defineFunctions, route } from 'kimberlite/functions';
import { data, mail } from './data.js';
import { auth } from './schema.js';
import { isSigned, setting } from './secrets.js';

export { tables } from './schema.js';

export default defineFunctions({
  ...data,
  ...auth.functions,

  // An error causes another attempt with the same `runId`, by which the provider recognises a repeat.
  sendMail: action(
    mail,
    async ({ runId, signal }, input) => {
      const headers = { 'content-type': 'application/json', 'idempotency-key': runId };
      const response = await fetch(setting('MAIL_URL'), {
        method: 'POST',
        headers,
        body: JSON.stringify(input),
        signal,
      });
      if (!response.ok) throw new Error(`the mail provider answered ${response.status}`);
    },
    { role: 'internal', timeoutMs: 10_000 },
  ),

  donated: route(
    'POST /hooks/donated',
    async ({ call }, request) => {
      const body = await request.text();
      if (!isSigned(request.headers, body)) return new Response('wrong signature\n', { status: 401 });
      const marked = await call('markSupporter', { username: new URLSearchParams(body).get('name') ?? '' });
      return marked.ok ? new Response('ok\n') : new Response('no such user\n', { status: 404 });
    },
    { public: true },
  ),
}, { edition: '0.6' });
