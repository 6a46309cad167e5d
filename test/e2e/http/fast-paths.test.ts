import { once } from 'node:events';
import { mkdirSync, readdirSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { clusterForTest } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { startProcess } from '../../support/process.ts';

const beside = (name: string): string => join(import.meta.dirname, name);

test.for([
  { value: '', isFast: true },
  { value: '1', isFast: false },
])(
  'calls, routes and actions work with KIMBERLITE_NO_FAST_PATHS=$value',
  { timeout: 120_000 },
  async ({ value, isFast }) => {
    const seen = temporaryDirectory();
    onTestFinished(seen.remove);
    const environmentOf = (name: string): Record<string, string> => {
      mkdirSync(join(seen.path, name), { recursive: true });
      return {
        KIMBERLITE_NO_FAST_PATHS: value,
        FAST_PATHS_SEEN: join(seen.path, name),
        NODE_OPTIONS: `--import ${new URL('fast-paths-preload.mjs', import.meta.url).href}`,
      };
    };
    const settings = { functions: beside('fast-paths-app.mjs') };
    const cluster = await clusterForTest({ nodes: 1, settings, environment: () => environmentOf('node') });
    const { endpoint } = cluster.member(0);

    const sdk = startProcess(process.execPath, [beside('fast-paths-client.mjs'), endpoint], {
      env: environmentOf('sdk'),
    });
    expect((await sdk.ended).code, sdk.err).toBe(0);
    expect(JSON.parse(sdk.out)).toEqual([1, 2]);

    // Use one connection, because its first request always goes through Node's server.
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    const post = async (path: string, id: number): Promise<unknown> => {
      const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
      const url = `${endpoint.replace('ws', 'http')}${path}?tenantId=1`;
      const [response] = await once(request(url, options).end(String(id)), 'response');
      return json(response);
    };
    for (const id of [3, 4, 5]) {
      expect(await post('/v1/call/add', id)).toMatchObject({ result: id });
      expect(await post('/add', -id)).toEqual({ added: -id, standIns: { request: isFast, response: isFast } });
    }

    const taken = ['node', 'sdk'].map((name) => readdirSync(join(seen.path, name)).sort());
    const frames = ['reads-frames', 'writes-frames'];
    expect(taken).toEqual(isFast ? [['http', ...frames], frames] : [[], []]);
    expect(cluster.log(0)).not.toContain('KIMBERLITE_NO_FAST_PATHS');
  },
);
