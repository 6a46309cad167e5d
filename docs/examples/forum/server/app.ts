// The module that the nodes load. Its actions and routes do what is slow or needs the network.
import { readFile } from 'node:fs/promises';
import { action, defineFunctions, reject, route, z } from 'kimberlite/functions';
import { data } from './data.js';
import { hashPassword, isPassword, isSigned, setting } from './secrets.js';

export { tables } from './schema.js';

const sessionMs = 24 * 3_600_000;

const credentials = z.object({
  name: z.string().regex(/^[a-z0-9_]{2,20}$/, 'Use 2 to 20 lowercase letters or digits.'),
  password: z.string().min(8, 'Use at least 8 characters.').max(200),
});

const file = (name: string, type: string) => async () =>
  new Response(await readFile(new URL(`../web/${name}`, import.meta.url), 'utf8'), {
    headers: { 'content-type': `${type}; charset=utf-8` },
  });

export default defineFunctions({
  ...data,

  signUp: action(
    credentials.extend({ email: z.email().max(254) }),
    async ({ call, signToken }, { name, email, password }) => {
      const created = await call('createUser', { name, email, passwordHash: await hashPassword(password) });
      return created.ok ? signToken({ subject: name, ttlMs: sessionMs }) : reject(created.error);
    },
    { public: true },
  ),

  signIn: action(
    credentials,
    async ({ call, signToken }, { name, password }) => {
      const stored = await call('passwordHash', { name });
      if (stored === null || !(await isPassword(password, stored))) return reject('WrongPassword');
      return signToken({ subject: name, ttlMs: sessionMs });
    },
    { public: true },
  ),

  // An error causes another attempt with the same `runId`, by which the provider recognises a repeat.
  sendMail: action(
    z.object({ to: z.string(), subject: z.string() }),
    async ({ runId, signal }, mail) => {
      const headers = { 'content-type': 'application/json', 'idempotency-key': runId };
      const response = await fetch(setting('MAIL_URL'), {
        method: 'POST',
        headers,
        body: JSON.stringify(mail),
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
      const marked = await call('markSupporter', { name: new URLSearchParams(body).get('name') ?? '' });
      return marked.ok ? new Response('ok\n') : new Response('no such user\n', { status: 404 });
    },
    { public: true },
  ),

  page: route('GET /', file('index.html', 'text/html'), { public: true }),
  script: route('GET /main.js', file('dist/main.js', 'text/javascript'), { public: true }),
});
