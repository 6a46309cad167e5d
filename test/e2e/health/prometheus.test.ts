import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { createCluster } from '../../support/cluster.ts';
import { directoryForTest } from '../../support/files.ts';
import { freePort } from '../../support/ports.ts';
import { startProcess } from '../../support/process.ts';
import { alertRules, panelQueries, prometheus, rulesFile } from './deployment.ts';

/** Set ALERTS_UNCHANGED=1 to run the shipped file with its own waiting times, which add over a minute. */
const isUnchanged = process.env.ALERTS_UNCHANGED === '1';
const within = { timeout: 120_000, interval: 250 };

/** Pages still wait for several scrapes, so that one slow scrape on a busy machine fires none. */
function writeFasterRules(file: string): string {
  const rules = alertRules.map((rule) =>
    rule.for === undefined ? rule : { ...rule, for: rule.labels.severity === 'page' ? '4s' : '6s' },
  );
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'kimberlite', rules }] }));
  return file;
}

/** Returns a function that evaluates a query, and resolves to the labels of each result. */
async function startPrometheus(program: string, targets: readonly string[]) {
  const directory = directoryForTest();
  const pathOf = (name: string): string => join(directory, name);
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '500ms' },
    rule_files: [isUnchanged ? rulesFile : writeFasterRules(pathOf('rules.json'))],
    scrape_configs: [{ job_name: 'kimberlite', static_configs: [{ targets }] }],
  };
  writeFileSync(pathOf('config.json'), JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = {
    'config.file': pathOf('config.json'),
    'storage.tsdb.path': pathOf('data'),
    'web.listen-address': address,
  };
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  startProcess(program, args);
  return async (query: string): Promise<Record<string, string>[]> => {
    const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
    const { data, error } = await response.json();
    if (!response.ok) throw new Error(`${query}: ${error}`);
    return data.result.map(({ metric }: { metric: object }) => metric);
  };
}

/** These appear only with TLS, with clients, with functions, or after the event that they describe. */
const conditional = [
  'kimberlite_tls_certificate_expiry_timestamp_seconds',
  'kimberlite_provider_keys_expiry_timestamp_seconds',
  'kimberlite_warning',
  'kimberlite_functions_module',
  'kimberlite_function_runs_total',
  'kimberlite_client_connections',
  'kimberlite_client_refusals_total',
  'kimberlite_peer_refusals_total',
  'kimberlite_peer_frames_dropped_total',
  'kimberlite_backup_last_success_timestamp_seconds',
  'kimberlite_archive_last_success_timestamp_seconds',
];

test('Prometheus pages when quorum is lost, and not when one backup is', { timeout: 480_000 }, async (context) => {
  const program = prometheus.require(context);
  const cluster = await createCluster();
  cleanUp(cluster.destroy);
  cluster.startAll();
  const query = await startPrometheus(
    program,
    cluster.members.map(({ admin }) => `127.0.0.1:${admin}`),
  );
  const firing = async (severity: string, range?: string): Promise<string[]> => {
    const alerts = `ALERTS{alertstate="firing",severity="${severity}"}`;
    const found = await query(range === undefined ? alerts : `count_over_time(${alerts}[${range}])`);
    return found.map(({ alertname = '' }) => alertname);
  };
  await cluster.converged();
  await expect.poll(() => query('kimberlite_replica_has_quorum == 1'), within).toHaveLength(3);
  await expect.poll(() => query('ALERTS{severity="page"}'), within).toEqual([]);

  const expressions = [...alertRules.map(({ expr }) => expr), ...panelQueries];
  const named = new Set(expressions.join(' ').match(/\b(kimberlite|process|nodejs)_\w+/g));
  const missing = async (): Promise<string[]> => {
    const scraped = (await query('group by (__name__) ({job="kimberlite"})')).map((labels) => labels.__name__);
    return [...named].filter((name) => !scraped.includes(name) && !conditional.includes(name));
  };
  await expect.poll(missing, within).toEqual([]);
  // Some mistakes, such as an ambiguous match, show only when a query runs on data.
  for (const expression of expressions) await query(expression);

  const primary = await cluster.primary();
  const [first = 0, second = 0] = [0, 1, 2].filter((replica) => replica !== primary);
  const killedMs = Date.now();
  await cluster.signal(first, 'SIGKILL');
  // This ticket waits longer than any page about availability, so a page would have fired by then.
  await expect.poll(() => firing('ticket'), within).toContain('KimberliteNodeDown');
  expect(await firing('page', `${Date.now() - killedMs}ms`)).toEqual([]);

  await cluster.signal(second, 'SIGKILL');
  await expect.poll(() => firing('page'), within).toContain('KimberliteNoMajority');
});
