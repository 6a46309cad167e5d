import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { repository } from '../../support/files.ts';
import { findProgram } from '../../support/programs.ts';

// The monitoring files in deploy/, and the programs that read them.

const install = 'apt-get install prometheus';
export const promtool = findProgram({ names: ['promtool'], variable: 'PROMTOOL', install });
export const prometheus = findProgram({ names: ['prometheus'], variable: 'PROMETHEUS', install });

export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook_url?: string };
}

const yaml = createRequire(join(repository, 'packages/node/package.json'))('yaml');
const read = (name: string): string => readFileSync(join(repository, 'deploy', name), 'utf8');

export const rulesFile = join(repository, 'deploy/prometheus/alerts.yaml');

export const alertRules: readonly AlertRule[] = yaml
  .parse(read('prometheus/alerts.yaml'))
  .groups.flatMap(({ rules }: { rules: AlertRule[] }) => rules);

/** With Grafana's variable replaced. */
export const panelQueries: readonly string[] = JSON.parse(read('grafana/dashboard.json')).panels.flatMap(
  ({ targets = [] }: { targets?: { expr: string }[] }) =>
    targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '1m')),
);
