import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { formatAddress } from '@kimberlite/node';
import { fail, reportOf } from '@kimberlite/tooling';

/** The fields of a Kubernetes object, or of an error status, that the pods read. */
export interface ApiObject {
  readonly metadata?: { readonly labels?: Readonly<Record<string, string>> };
  readonly data?: Readonly<Record<string, string>>;
  readonly message?: string;
}

/** The two requests that a pod sends to its API server. Both reject on an error response, except as noted below. */
export interface KubernetesApi {
  /** Null if the object does not exist. */
  readonly get: (path: string) => Promise<ApiObject | null>;
  /** Creates or extends an object by server-side apply. Does nothing if another manager gave a field another value. */
  readonly apply: (path: string, manager: string, object: unknown) => Promise<void>;
}

/** The timeout of a request to the API server, and so the delay of a pod's start while that server is unreachable. */
const requestTimeoutMs = 10_000;
const notFound = 404;
const conflict = 409;

/** `account` is a directory with the `token` and `ca.crt` of the pod's service account. */
export function kubernetesApi(env: Readonly<NodeJS.ProcessEnv>, account: string): KubernetesApi {
  function open(method: string, path: string, body?: string): Promise<IncomingMessage> {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = env;
    if (!host || !port) throw new Error('KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set');
    const read = (name: string): string => readFileSync(join(account, name), 'utf8').trim();
    const headers = { authorization: `Bearer ${read('token')}`, 'content-type': 'application/apply-patch+yaml' };
    const options = {
      method,
      headers,
      ca: read('ca.crt'),
      agent: false,
      signal: AbortSignal.timeout(requestTimeoutMs),
    };
    const url = `https://${formatAddress({ host, port: Number(port) })}${path}`;
    return new Promise((resolve, reject) => request(url, options, resolve).on('error', reject).end(body));
  }

  async function send(method: string, path: string, tolerated: number, body?: string): Promise<ApiObject | null> {
    try {
      const response = await open(method, path, body);
      const { statusCode = 0 } = response;
      const object = JSON.parse(await readText(response)) as ApiObject;
      if (statusCode === tolerated) return null;
      if (statusCode < 300) return object;
      throw new Error(object.message ?? `HTTP ${statusCode}`);
    } catch (error) {
      throw fail(
        'KubernetesUnavailable',
        `A request to the Kubernetes API server failed: ${reportOf(error).message}.`,
        "Check the pod's role, and that it may connect to the API server.",
      );
    }
  }

  return {
    get: (path) => send('GET', path, notFound),
    apply: async (path, manager, object) => {
      await send('PATCH', `${path}?fieldManager=${manager}`, conflict, JSON.stringify(object));
    },
  };
}
