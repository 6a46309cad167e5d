import * as http from 'node:http';
import * as https from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { KimberliteError } from '@kimberlite/client';
import { socketTls } from '../../cluster-access.ts';
import { repeat, type RiggedStage } from '../rigged.ts';

/**
 * The source of the functions that the nodes load. Its handlers busy-wait for a fixed time, so they take equally long
 * on any host.
 */
export const noisyFunctions = `import { defineFunctions, mutation, query, z } from 'kimberlite/functions';

const spin = ({ ms }) => {
  for (const end = performance.now() + ms; performance.now() < end; );
};
const duration = z.object({ ms: z.number() });

export default defineFunctions({
  slowQuery: query(duration, (_, input) => spin(input)),
  slowMutation: mutation(duration, (_, input) => spin(input)),
  broken: mutation(duration, (_, input) => {
    spin(input);
    throw new Error('a bug of the noisy tenant');
  }),
});
`;

const slowMs = 50;
/** The pause between two calls of one kind. */
const pauseMs = 20;
const oversizedPauseMs = 250;
/** Nearly the 4 MiB that a body may have, in the content that is costliest to parse. */
const oversizedBody = (): Buffer => Buffer.from(`[${'{},'.repeat(1_390_000)}0]`);

interface Call {
  readonly name: string;
  readonly input: unknown;
  /**
   * The error code with which the call must fail, if any. On a busy host, a slow call may also fail by exceeding the
   * time limit.
   */
  readonly fails?: string;
}

const slowCalls: readonly Call[] = [
  { name: 'slowQuery', input: { ms: slowMs } },
  { name: 'slowMutation', input: { ms: slowMs } },
];

const failingCalls: readonly Call[] = [
  { name: 'broken', input: { ms: slowMs / 2 }, fails: 'FunctionFailed' },
  { name: 'slowQuery', input: Array.from({ length: 10_000 }, () => ({})), fails: 'InvalidCommand' },
  { name: 'slowQuery', input: { ms: 60_000 }, fails: 'FunctionFailed' },
];

/**
 * A tenant's users that keep calling functions that are slow, fail, never end, or get an invalid or oversized input.
 */
export class FunctionNoise {
  private readonly stage: RiggedStage;
  private readonly tenantId: number;
  private readonly seen = { slow: 0, failing: 0, oversized: 0 };

  constructor(stage: RiggedStage, tenantId: number) {
    this.stage = stage;
    this.tenantId = tenantId;
  }

  /** Starts the calls. Returns a function that stops them, and rejects if one did not end as it should. */
  async start(): Promise<() => Promise<unknown>> {
    const { rig } = this.stage;
    const { endpoint = '' } = rig.cluster.members[await rig.cluster.primary()] ?? {};
    const body = oversizedBody();
    const stops = [
      ...(await Promise.all([this.keepCalling('slow', slowCalls), this.keepCalling('failing', failingCalls)])),
      repeat(rig, 1, async () => {
        const status = await this.post(endpoint, body);
        if (status !== 413) throw new Error(`an oversized call was answered with ${status}; expected 413`);
        this.seen.oversized++;
        await sleep(oversizedPauseMs);
      }),
    ];
    return () => Promise.all(stops.map((stop) => stop()));
  }

  describe(): string {
    const { slow, failing, oversized } = this.seen;
    return `${slow} slow, ${failing} failing and ${oversized} oversized function calls`;
  }

  private async keepCalling(kind: 'slow' | 'failing', calls: readonly Call[]): Promise<() => Promise<number>> {
    const { rig } = this.stage;
    const api = (await rig.connect()).tenant(this.tenantId).functions();
    return repeat(rig, calls.length, async (time) => {
      const { name, input, fails } = calls[time % calls.length] as Call;
      let code: string | undefined;
      try {
        await api[name]?.(input, { timeoutMs: Number.POSITIVE_INFINITY });
      } catch (error) {
        if (!(error instanceof KimberliteError)) throw error;
        code = error.code;
      }
      if (code !== fails && code !== 'FunctionFailed') {
        throw new Error(
          `the noisy tenant's call of ${name} ended with ${code ?? 'success'}; expected ${fails ?? 'success'}`,
        );
      }
      this.seen[kind]++;
      await sleep(pauseMs);
    });
  }

  /** The SDK would not send an oversized input, so it goes over HTTP. */
  private post(endpoint: string, body: Buffer): Promise<number | undefined> {
    const { cluster, halted } = this.stage.rig;
    const { token, tls } = cluster.access;
    const url = `${endpoint.replace(/^ws/, 'http')}/v1/call/slowMutation?tenantId=${this.tenantId}`;
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token()}` }) };
    const options = { method: 'POST', headers, agent: false, signal: halted, ...socketTls(cluster.access) };
    return new Promise((resolve, reject) => {
      (tls === undefined ? http : https)
        .request(url, options, (response) => resolve(response.resume().statusCode))
        .on('error', reject)
        .end(body);
    });
  }
}
