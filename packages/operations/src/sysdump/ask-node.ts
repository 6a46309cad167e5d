import { get as httpGet, type IncomingMessage } from 'node:http';
import { get as httpsGet } from 'node:https';
import { withTls } from '@kimberlite/base';
import type { Endpoints } from '@kimberlite/tooling';
import type { NodeEvents } from '@kimberlite/wire';
import { shareableChecks, shareableEvents, shareableMetrics } from './shareable.ts';

/** The timeout of one request to an admin port. It is generous, because a node that needs a bug report may be slow. */
const answerTimeoutMs = 5000;
/** The size limit of a response from an admin port. It is several times the largest listing of a data directory. */
const answerBytesMax = 16 * 1_048_576;

interface Section {
  readonly name: string;
  readonly needsToken: boolean;
  /** The HTTP statuses that count as an answer. That can include the status of a failed health check. */
  readonly statuses: readonly number[];
  readonly read: (body: string) => unknown;
}

const jsonSection = (name: string): Section => ({
  name,
  needsToken: true,
  statuses: [200],
  read: (body) => JSON.parse(body),
});

const sections: readonly Section[] = [
  { name: 'livez', needsToken: false, statuses: [200, 503], read: shareableChecks },
  { name: 'readyz', needsToken: false, statuses: [200, 503], read: shareableChecks },
  jsonSection('diagnostics'),
  {
    name: 'events',
    needsToken: true,
    statuses: [200],
    read: (body) => shareableEvents(JSON.parse(body) as NodeEvents),
  },
  { name: 'metrics', needsToken: false, statuses: [200], read: shareableMetrics },
];

const statusMeanings: Readonly<Record<number, string>> = {
  401: 'the token is missing or not accepted',
  403: 'the token cannot read all tenants, or the host name is not allowed',
  404: 'not served by this release',
};

/** `status` is the HTTP status, if the node answered. */
export type Asked = { readonly value: unknown } | { readonly problem: string; readonly status?: number };

async function readBody(response: IncomingMessage): Promise<string> {
  let body = '';
  for await (const chunk of response.setEncoding('utf8')) {
    body += chunk;
    if (body.length > answerBytesMax) throw new RangeError('the answer is too large');
  }
  return body;
}

/**
 * Fetches one section from an admin port. Problems are named by a code, never by an error's message, which may quote
 * the answer.
 */
async function ask(adminUrl: string, section: Section, { token, tls }: Endpoints): Promise<Asked> {
  const signal = AbortSignal.timeout(answerTimeoutMs);
  try {
    const url = new URL(`${tls === undefined ? adminUrl : withTls(adminUrl)}/${section.name}`);
    const headers = section.needsToken && token !== undefined ? { authorization: `Bearer ${token()}` } : {};
    const get = url.protocol === 'https:' ? httpsGet : httpGet;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(url, { headers, ca: tls?.ca?.(), agent: false, signal }, resolve).on('error', reject);
    });
    const body = await readBody(response);
    const { statusCode = 0 } = response;
    if (section.statuses.includes(statusCode)) return { value: section.read(body) };
    return { problem: statusMeanings[statusCode] ?? `HTTP ${statusCode}`, status: statusCode };
  } catch (error) {
    if (signal.aborted) return { problem: `no answer within ${answerTimeoutMs} ms` };
    return { problem: (error as NodeJS.ErrnoException).code ?? 'the answer cannot be read' };
  }
}

/** Reads one JSON document that needs a token. Never rejects. */
export const askDocument = (adminUrl: string, name: string, endpoints: Endpoints): Promise<Asked> =>
  ask(adminUrl, jsonSection(name), endpoints);

export interface NodeReport {
  readonly sections: Readonly<Record<string, unknown>>;
  /** One line for each reason why sections are missing. */
  readonly problems: readonly string[];
}

/** Collects what a node's admin port serves. Never rejects. */
export async function askNode(adminUrl: string, endpoints: Endpoints): Promise<NodeReport> {
  const answers = await Promise.all(
    sections.map(async (section) => [section.name, await ask(adminUrl, section, endpoints)] as const),
  );
  const values: Record<string, unknown> = {};
  const missing = new Map<string, string[]>();
  for (const [name, answer] of answers) {
    if ('value' in answer) values[name] = answer.value;
    else missing.set(answer.problem, [...(missing.get(answer.problem) ?? []), `/${name}`]);
  }
  const problems = [...missing].map(([problem, paths]) => `${paths.join(', ')} at ${adminUrl}: ${problem}`);
  return { sections: values, problems };
}
