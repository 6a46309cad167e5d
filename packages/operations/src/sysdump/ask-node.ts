import { withTls } from '@kimberlite/base';
import { askAdminPort, type Endpoints } from '@kimberlite/tooling';
import type { NodeEvents } from '@kimberlite/wire';
import { shareableChecks, shareableEvents, shareableMetrics } from './shareable.ts';

/** The timeout of one request to an admin port. It is generous, because a node that needs a bug report may be slow. */
const answerTimeoutMs = 5000;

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

/**
 * Fetches one section from an admin port. Problems are named by a code, never by an error's message, which may quote
 * the answer.
 */
async function ask(adminUrl: string, section: Section, { token, tls }: Endpoints): Promise<Asked> {
  const signal = AbortSignal.timeout(answerTimeoutMs);
  try {
    const url = `${tls === undefined ? adminUrl : withTls(adminUrl)}/${section.name}`;
    const request = { token: section.needsToken ? token?.() : undefined, ca: tls?.ca?.(), signal };
    const { status, text } = await askAdminPort(url, request);
    if (section.statuses.includes(status)) return { value: section.read(text) };
    return { problem: statusMeanings[status] ?? `HTTP ${status}`, status };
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
