// The module of routes.test.ts, which also serves `web` with @hono/node-server.
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib';
import { defineFunctions, query, reject, route, z } from '@kimberlite/functions';
import { Hono } from 'hono';
import { setCookie } from 'hono/cookie';
import { cors } from 'hono/cors';
import { etag } from 'hono/etag';
import { secureHeaders } from 'hono/secure-headers';

const encoders = { gzip: gzipSync, deflate: deflateSync, br: brotliCompressSync };

const slowly = (...texts) =>
  new ReadableStream({
    pull: (out) => sleep(5).then(() => (texts.length > 0 ? out.enqueue(Buffer.from(texts.shift())) : out.close())),
  });

export const web = new Hono()
  .basePath('/web')
  .use(secureHeaders(), cors({ origin: 'https://shop.test' }))
  .get('/query', etag(), (c) => c.json(c.req.query()))
  .get('/cookies', (c) => {
    setCookie(c, 'a', '1');
    c.header('set-cookie', c.req.header('cookie'), { append: true });
    return c.text('é');
  })
  .delete('/empty', (c) => c.body(null, 204))
  .get('/file', (c) => c.body(slowly('ab', 'c'), 200, { 'content-length': '3', 'content-type': 'text/plain' }))
  .get('/events', (c) => c.body(slowly('a', 'b', 'c'), 200, { 'content-type': 'text/event-stream' }))
  .get('/packed/:as', (c) =>
    c.body(encoders[c.req.param('as')]('tea '.repeat(5000)), 200, {
      'content-encoding': c.req.param('as'),
      'content-type': 'text/plain',
    }),
  )
  .post('/form', async (c) => c.json(await c.req.parseBody()))
  .post('/text', async (c) => c.text(await c.req.text()))
  .post('/twice', async ({ req: { raw }, json }) =>
    json([await raw.json(), raw.bodyUsed, await raw.text().catch(({ name }) => name)]),
  );

let late;
const stated = ({ params }) => new Response(slowly('ab', 'c'), { headers: { 'content-length': params.length } });
const echo = (_, request) => new Response(request.body);

const EarlyResponse = Response;

export default defineFunctions({
  lookUp: query(z.object({}), () => reject('NoSuchPage', { owner: 'secret' })),
  page: route('GET /page', async ({ call }) => Response.json(await call('lookUp'))),
  web: route('ALL /web/*', (_, request) => web.fetch(request), {
    public: true,
    origins: '*',
    tenantParameter: false,
    exactLength: true,
  }),
  about: route('POST /about', ({ address }) => Response.json({ address, pid: process.pid }), {
    origins: ['https://shop.test'],
  }),
  copy: route('POST /copy', async (_, request) => {
    const fetched = await fetch(await request.text());
    return new Response(fetched.body, fetched);
  }),
  pass: route('POST /pass', async (_, request) => {
    const { headers } = request;
    headers.set('step', '1');
    request.signal.throwIfAborted();
    headers.append('step', '2');
    const passed = new Request(request);
    return Response.json([passed.headers.get('step'), await passed.text()]);
  }),
  stated: route('GET /stated/:length', stated),
  exact: route('GET /exact/:length', stated, { exactLength: true }),
  echo: route('POST /echo', echo, { bodyBytesMax: 6_000_000 }),
  small: route('POST /small', async (_, request) => new Response(await request.text()), { bodyBytesMax: 3 }),
  accept: route('POST /late', (_, request) => new Response(void (late = request), { status: 202 })),
  late: route('GET /late', async () => new Response(await late.text())),
  sameClass: route('GET /same-class', () => Response.json(new Response('').constructor === EarlyResponse)),
  download: route('GET /download/:bytes', ({ params }) => new Response(Buffer.alloc(Number(params.bytes), 1))),
  headFirst: route('GET /head-first/:bytes', ({ params }) => {
    async function* chunks() {
      await new Promise((resolve) => setTimeout(resolve, 100));
      yield Buffer.alloc(Number(params.bytes), 1);
    }
    return new Response(ReadableStream.from(chunks()));
  }),
});
