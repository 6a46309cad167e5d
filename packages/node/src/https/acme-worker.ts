import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { backoffMs } from '@kimberlite/base';
import acme, { type Authorization, type Client, type Order } from 'acme-client';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import type { Pair } from './certificate-record.ts';
import { retryAfterMsOf } from './order-schedule.ts';
import type { OrderInput, OrderStep } from './order-thread.ts';

// The worker thread that makes one attempt to order a certificate from an ACME CA. The node ends it at a deadline, and
// decides when to try again.

const requestTimeoutMs = 30_000;
/** The size limit of the CA's responses, far above that of a chain of certificates. */
const responseBytesMax = 131_072;
const pollMs = { first: 250, max: 5000 } as const;

const input = workerData as OrderInput;
const port = parentPort as MessagePort;
const report = (step: OrderStep): void => port.postMessage(step, []);

/**
 * The status and `Retry-After` of the last response, which the library's results and errors omit. The status is 0 if
 * the last request had no response.
 */
let last = { status: 0, retryAfterMs: 0 };

function configureRequests(): void {
  const { defaults, interceptors } = acme.axios;
  const ca = input.caPath === undefined ? undefined : decodeTextFile(readFileSync(input.caPath));
  defaults.httpsAgent = new Agent({ ca, keepAlive: true, maxSockets: 2 });
  defaults.timeout = requestTimeoutMs;
  defaults.maxContentLength = responseBytesMax;
  defaults.headers.common['User-Agent'] = `kimberlite ${defaults.headers.common['User-Agent']}`;
  // Turn off the library's retries. Their waits are kept only in memory, so a restart would forget them.
  interceptors.request.clear();
  interceptors.response.clear();
  interceptors.response.use(
    (response) => {
      const { status, headers, data } = response;
      last = { status, retryAfterMs: retryAfterMsOf(headers['retry-after'], Date.now()) };
      if (status === 429 || status >= 500) throw new Error(detailOf(data) ?? `the CA answered with HTTP ${status}`);
      return response;
    },
    ({ message, code }: NodeJS.ErrnoException) => {
      last = { status: 0, retryAfterMs: 0 };
      const fix = /CERT|SIGNATURE/.test(code ?? '') ? 'name its root in acmeCa' : 'check that the nodes can reach it';
      throw new Error(`the request to ${new URL(input.directory).host} failed (${message || code}); ${fix}`);
    },
  );
}

function detailOf(problem: unknown): string | undefined {
  const detail = (problem as { detail?: unknown } | null | undefined)?.detail;
  return typeof detail === 'string' ? detail : undefined;
}

/**
 * Looks for the account first, because the library would otherwise send an existing one an empty update, which a CA may
 * refuse.
 */
async function openAccount(): Promise<Client> {
  const { directory: directoryUrl, accountKey, email } = input;
  const client = new acme.Client({ directoryUrl, accountKey });
  const contact = email === undefined ? {} : { contact: [`mailto:${email}`] };
  try {
    await client.createAccount({ onlyReturnExisting: true, ...contact });
  } catch (error) {
    if (last.status !== 400) throw error;
    await client.createAccount({ termsOfServiceAgreed: true, ...contact });
  }
  return client;
}

/** Continues the previous attempt's order unless the CA has rejected or forgotten it. */
async function openOrder(client: Client): Promise<{ order: Order; key: string }> {
  if (input.order !== null) {
    try {
      const order = await client.getOrder({ url: input.order.url } as Order);
      if (order.status !== 'invalid') return { order, key: input.order.key };
    } catch (error) {
      if (![400, 401, 403, 404, 410].includes(last.status)) throw error;
    }
  }
  const order = await client.createOrder({ identifiers: input.names.map((value) => ({ type: 'dns', value })) });
  return { order, key: String(await acme.crypto.createPrivateEcdsaKey()) };
}

function httpChallengeOf({ identifier, challenges }: Authorization): Authorization['challenges'][number] {
  const challenge = challenges.find(({ type }) => type === 'http-01');
  if (challenge === undefined) throw new Error(`the CA offers no http-01 challenge for ${identifier.value}`);
  return challenge;
}

async function whyInvalid(client: Client, order: Order): Promise<string> {
  for (const { identifier, challenges } of await client.getAuthorizations(order)) {
    const [detail] = challenges.flatMap(({ error }) => detailOf(error) ?? []);
    if (detail === undefined) continue;
    const fix = 'point its A and AAAA records only at running nodes, and open their port 80';
    return `the CA could not validate ${identifier.value} (${detail}); ${fix}`;
  }
  return detailOf(order.error) ?? 'the CA rejected the order without a reason';
}

/** Waits while the CA works on the order. */
async function settled(client: Client, start: Order): Promise<Order> {
  let order = start;
  for (let polls = 0; ['pending', 'processing'].includes(order.status); polls++) {
    await sleep(Math.max(last.retryAfterMs, backoffMs(pollMs.first, polls, { maxMs: pollMs.max })));
    order = await client.getOrder(order);
  }
  if (order.status === 'invalid') throw new Error(await whyInvalid(client, order));
  return order;
}

async function obtain(): Promise<Pair> {
  configureRequests();
  const client = await openAccount();
  const { order: opened, key } = await openOrder(client);
  const authorizations = opened.status === 'pending' ? await client.getAuthorizations(opened) : [];
  const open = authorizations.filter(({ status }) => status === 'pending').map(httpChallengeOf);
  const challenges = await Promise.all(
    open.map(async (each) => ({ token: each.token, answer: await client.getChallengeKeyAuthorization(each) })),
  );
  report({ type: 'opened', order: { url: opened.url, key, challenges } });
  await once(port, 'message');
  for (const challenge of open) if (challenge.status === 'pending') await client.completeChallenge(challenge);
  let order = await settled(client, opened);
  if (order.status === 'ready') {
    const [, request] = await acme.crypto.createCsr({ altNames: [...input.names] }, key);
    order = await settled(client, await client.finalizeOrder(order, request));
  }
  return { cert: String(await client.getCertificate(order)), key };
}

obtain().then(
  (pair) => report({ type: 'issued', pair }),
  ({ message }: Error) =>
    report({ type: 'failed', problem: message, retryAfterMs: last.status >= 400 ? last.retryAfterMs : 0 }),
);
