// Prints what handlers would observe of requests and responses: with the argument `lazy` as in the child, and otherwise natively.
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { inspect } from 'node:util';
import { installLazyBodies } from '../../../packages/app-runtime/dist/actions/child/lazy-bodies.js';
import { RequestSource } from '../../../packages/app-runtime/dist/actions/child/lazy-request.js';
import { unreadResponseOf } from '../../../packages/app-runtime/dist/actions/child/text-response.js';

const isLazy = process.argv[2] === 'lazy';
if (isLazy) installLazyBodies();

const server = process.getBuiltinModule('node:http').createServer((request, response) => {
  request.pipe(response.setHeader('x-seen', `${request.method} ${request.headers['content-type']}`));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${server.address().port}/`;

// An application's own undici must find no dispatcher until something has used the runtime's.
const hasDispatcher = () => globalThis[Symbol.for('undici.globalDispatcher.1')] !== undefined;
const observed = [hasDispatcher(), (await fetch(url)).status, hasDispatcher()].map(String);

class OwnRequest extends Request {}
const form = 'application/x-www-form-urlencoded';

const sourceOf = (method, text, signal = null) =>
  new RequestSource(
    { method, url, headers: [['x-given', '1']] },
    text === null ? null : Buffer.from(text),
    () => signal,
  );
const request =
  (...args) =>
  () =>
    sourceOf(...args)[isLazy ? 'request' : 'real']();

const bodyUses = [
  (it) => it.text(),
  (it) => it.json(),
  async (it) => Buffer.from(await it.arrayBuffer()).toString('hex'),
  async (it) => (await it.blob()).type,
  async (it) => [...(await it.formData())],
  (it) => it.bodyUsed,
  (it) => it.body?.locked,
  (it) => void it.body?.getReader(),
  (it) => [...it.headers],
  (it) => it.headers.set('content-type', form),
  (it) => it.headers.delete('content-type'),
  (it) => [...it.clone().headers],
  (it) => it.clone().text(),
  (it) => [String(it), Object.keys(it), JSON.stringify(it), inspect(it).split(' ')[0]],
];
const requests = {
  makers: [
    request('GET', null),
    request('POST', '\ufeff{"é":1}'),
    request('PUT', 'a=1'),
    request('POST', '', AbortSignal.abort()),
  ],
  uses: [
    ...bodyUses,
    (it) => [it.method, it.url === url, it.constructor === Request, it instanceof Request],
    (it) => [it.signal.aborted, it.redirect],
    (it) => Request.prototype.text.call(it),
    (it) => new OwnRequest(it).text(),
    (it) => new it.constructor(it, { method: 'PATCH' }).text(),
    (it) => new Request(url, it).text(),
    (it) => void Object.setPrototypeOf(it, OwnRequest.prototype),
    (it) => fetch(it).then(async (answer) => [answer.headers.get('x-seen'), await answer.text()]),
  ],
};
const responses = {
  makers: [
    () => new Response('é😀\ud800'),
    () => new Response('', null),
    () => new Response('x'.repeat(70_000)),
    () => new Response('a=1', { status: 201, headers: { 'Content-Type': form } }),
    () => new Response('x', { status: 204 }),
    () => new Response('x', { status: 99 }),
    () => new (class Own extends Response {})('x'),
    () => new Response('', { headers: { 'content-length': '5' } }),
    () => new Response('plain', { headers: { 'content-encoding': 'gzip', 'content-length': '9' } }),
    () => Response.json([1]),
    () =>
      Response.json(
        { at: new Date(0) },
        {
          statusText: 'Fine',
          headers: [
            ['set-cookie', 'a'],
            ['set-cookie', 'b'],
          ],
        },
      ),
    () => Response.json(undefined),
    () => Response.json(1n),
    () => Response.json(1, { status: 304 }),
    () => new Response(Buffer.from('bytes')),
  ],
  uses: [
    ...bodyUses,
    (it) => [it.status, it.statusText, it.ok, it.type, it.url, it.constructor === Response, it instanceof Response],
    (it) => Response.prototype.text.call(it),
    (it) => new Response(it.body, it).text(),
  ],
};

let seed = 1;
const pick = (list) => list[((seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0) >>> 8) % list.length];

for (let round = 0; round < Number(process.env.ROUNDS ?? 600); round++) {
  const { makers, uses } = pick([requests, responses]);
  const made = Promise.resolve().then(pick(makers));
  for (const use of [pick(uses), pick(uses), pick(uses)])
    observed.push(`${round} ${use}: ${JSON.stringify(await made.then(use).catch(String))?.slice(0, 200)}`);
}

/** What the node receives of a response. */
async function sent(method, response) {
  const parts = [];
  const exchange = new RouteExchange(1, { method }, undefined, (part) =>
    setImmediate(() => exchange.more(parts.push(part))),
  );
  await exchange.respond(response, true);
  const last = exchange.last();
  await new Promise(setImmediate);
  parts.push(last);
  return [parts[0].head, hash('sha256', Buffer.concat(parts.map(({ payload }) => Buffer.from(payload))))];
}

// A static import would load `node:http` as a module, and with it undici.
const { RouteExchange } = await import('../../../packages/app-runtime/dist/actions/child/route-exchange.js');
for (const method of ['GET', 'HEAD']) {
  for (const make of responses.makers) {
    const sending = Promise.resolve().then(() => sent(method, make()));
    observed.push(`${method} ${make}: ${JSON.stringify(await sending.catch(String))}`);
  }
}

const source = sourceOf('POST', '1');
const response = Response.json(await source.request().json());
const skipsStreams = source.built === undefined && unreadResponseOf(response)?.text === '1';
console.log(JSON.stringify({ observed, skipsStreams }));
server.close().closeAllConnections();
