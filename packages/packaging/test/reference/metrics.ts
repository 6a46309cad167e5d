import { explain, metricNames } from '../../../node/src/metrics/metric-help.ts';
import { blocks, code, plain, type Row, table } from './markdown.ts';

/** A metric belongs to the first subject that matches its name. */
const subjects: Readonly<Record<string, RegExp>> = {
  Replication: /^(replica|cluster|pipeline|prepares|ops|divergences|clock|log_time|warning)/,
  'Data and memory': /^(state|cache|segment|heap|memory|unfinished|rows)/,
  Disk: /^(disk|damage|scrub)/,
  Clients: /^(request|client|http|subject|visitor|watches|slow)/,
  Peers: /^peer/,
  Security: /^(access|authentication|anonymous|tls|provider)/,
  'Functions and actions': /^(function|action|timers)/,
  Tenants: /^(tenant|alerts)/,
  Backups: /^(backup|archive)/,
  Other: /^/,
};

/** The names of the metrics that have each label. */
const labelled: Readonly<Record<string, RegExp>> = {
  tenant: /^tenant_(?!move)/,
  peer: /^peer_(?!refusals|frames_bad)/,
  function: /^function_/,
  kind: /^(requests?_|tenant_busy)/,
  outcome: /^function_runs/,
  reason: /^(client|peer)_refusals/,
  status: /^(replica_status|http_responses)/,
  code: /^warning$/,
  hash: /^functions_module$/,
  phase: /^tenant_move/,
};

const subjectOf = (name: string): string | undefined =>
  Object.entries(subjects).find(([, pattern]) => pattern.test(name))?.[0];

/** `test/e2e/health/metrics.test.ts` compares the page's types and labels with a scrape. */
function row(name: string): Row {
  const type = name.endsWith('_total') ? 'counter' : name.endsWith('_duration_seconds') ? 'histogram' : 'gauge';
  const labels = Object.keys(labelled)
    .filter((label) => labelled[label]?.test(name))
    .join();
  return [code(`kimberlite_${name}${labels && `{${labels}}`}`), type, plain(explain(name))];
}

export const metricsPage = (): string =>
  blocks(
    '# Metrics',
    `Each node serves these at \`/metrics\` on its admin port, beside the usual \`process_\` and \`nodejs_\` metrics. Some appear only after their
first event. [Monitoring](../operations/monitoring.md) sets up alerts and dashboards.`,
    ...Object.keys(subjects).flatMap((subject) => {
      const rows = metricNames.filter((name) => subjectOf(name) === subject).map(row);
      return rows.length === 0 ? [] : [`## ${subject}`, table(['Metric', 'Type', 'Meaning'], rows)];
    }),
  );
