import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type Agent, request } from 'node:https';
import { dirname, join } from 'node:path';
import { socketTls } from '../cluster-access.ts';
import type { Rig, Setup } from '../rig/rig.ts';
import { type SignIn, signInOf } from './web-flood-sign-in.ts';

// The application of `web-flood`, and how its callers reach it.

export const mebibyte = 1_048_576;
/** The tenants of the signed-in users. Anonymous visitors also call the first tenant. */
export const tenants = [2, 3] as const;
export const downloadBytes = 4_000_000;
/** A node that takes more resident memory fails the drill. */
export const residentBytesMax = 512 * mebibyte;

/**
 * The source of the drill's module. It avoids the usual way of reading its URL from `import.meta`, because the CLI's
 * bundler rewrites that even inside a string.
 */
const moduleOf = (
  release: number,
  signIn: SignIn | null,
): string => `import { action, defineFunctions, mutation, query, route, z } from 'kimberlite/functions';
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
${signIn?.source ?? 'const auth = {};'}

const byId = z.object({ id: z.int() });
const line = z.object({ sku: z.string(), count: z.int() });
const open = { public: true };
const { url } = import.meta;

export default defineFunctions({
  ...auth.functions,
  order: mutation(byId, ({ tx }, { id }) => {
    tx.table('orders').insert({ id });
    tx.start('mail', { id });
    return id;
  }),
  mail: action(byId, async (_, { id }) => {
    appendFileSync(new URL('./mails.txt', url), id + '\\n');
    await sleep(300);
    while (existsSync(new URL('./held-' + id, url))) await sleep(20);
  }, { role: 'internal' }),
  find: query(byId, ({ tx }, key) => tx.table('orders').get(key)?.id ?? null),
  postOrder: route('POST /orders', async ({ call }, request) => Response.json(await call('order', await request.json()))),
  getOrder: route('GET /orders/:id', async ({ call, params }) =>
    Response.json({ result: await call('find', { id: Number(params.id) }), release: ${release} })),
  home: route('GET /', () => new Response('home'), open),
  download: route('GET /files/:bytes', ({ params }) => new Response(Buffer.alloc(Number(params.bytes), 1)), open),
  upload: route('PUT /files', async (_, request) => {
    let bytes = 0;
    for await (const chunk of request.body) bytes += chunk.length;
    return Response.json(bytes);
  }, { ...open, bodyBytesMax: ${8 * mebibyte} }),
  quote: action(z.array(line), async (_, lines) => lines.length, open),
});
`;

export const webSite: Setup = {
  secure: true,
  functions: async (bin) => moduleOf(0, await signInOf(bin)),
  settings: {
    cacheBytes: 32 * mebibyte,
    // A third of this memory is for better-auth, which hashes two passwords at once in 32 MiB each.
    actionMemoryBytes: 384 * mebibyte,
    publicTenants: [tenants[0]],
    // Use a long failure timeout, because a deploy starts a process for each node at once, on cores that all nodes and
    // visitors share.
    failureTimeoutMs: 1000,
  },
};

const fileOf = ({ cluster }: Rig, name: string): string => join(dirname(cluster.member(0).config), name);

/** Replaces the module, and has every node reload it. */
export async function deploy(rig: Rig, release: number): Promise<void> {
  writeFileSync(fileOf(rig, 'functions.mjs'), moduleOf(release, await signInOf(rig.bin)));
  for (const { replica } of rig.cluster.members) await rig.cluster.signal(replica, 'SIGHUP');
}

/** Returns the order ids that the `mail` action has handled on any node, with one entry per run. */
export function mailed(rig: Rig): number[] {
  const file = fileOf(rig, 'mails.txt');
  return existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1).map(Number) : [];
}

/** Keeps the `mail` action of an order from finishing until the returned function is called. */
export function holdMail(rig: Rig, id: number): () => void {
  const file = fileOf(rig, `held-${id}`);
  writeFileSync(file, '');
  return () => rmSync(file, { force: true });
}

export interface Sent {
  /** The request's method and path, such as `GET /`. */
  readonly line: string;
  readonly body?: string | Buffer;
  readonly token?: string;
  readonly agent?: Agent;
  readonly localAddress?: string;
}

/** A request fails after this much silence. */
export const silenceMsMax = 30_000;

export const targetOf = ({ cluster }: Rig, replica: number) => ({
  host: '127.0.0.1',
  port: cluster.member(replica).client,
  ...socketTls(cluster.access),
});

/** Resolves with the head of the response. */
export function send(rig: Rig, replica: number, { line, body, token, ...rest }: Sent): Promise<IncomingMessage> {
  const [method, path] = line.split(' ');
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const options = { method, path, headers, timeout: silenceMsMax, signal: rig.halted, agent: false, ...rest };
  return new Promise((resolve, reject) => {
    const sent = request({ ...targetOf(rig, replica), ...options }, resolve);
    sent.on('timeout', () => sent.destroy(new Error(`no answer for ${silenceMsMax} ms`)));
    sent.on('error', reject).end(body);
  });
}
