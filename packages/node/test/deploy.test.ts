import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { explainProblems } from '../src/config/config-problem.ts';
import { configKeys, variableOf } from '../src/config/config-keys.ts';
import { loadConfig } from '../src/config/config.ts';
import { metricNames } from '../src/metrics/metrics.ts';
import { quietMetrics } from './records.ts';

const deploy = fileURLToPath(new URL('../../../deploy', import.meta.url));
const files = readdirSync(deploy, { recursive: true, encoding: 'utf8' }).filter((name) =>
  /\.(ya?ml|json|md|service)$/.test(name),
);
const read = (name: string): string => readFileSync(join(deploy, name), 'utf8');

describe('the examples in deploy', () => {
  it.each(files)('%s names only metrics that exist', (name) => {
    const named = [...read(name).matchAll(/\bkimberlite_([a-z_]+?)(?:_bucket|_count)?\b/g)].map(([, metric]) => metric);
    expect(named.filter((metric) => !metricNames.includes(metric ?? ''))).toEqual([]);
  });

  // `found - repaired` has no value while either series is missing, so unrepaired damage would raise no alert.
  it('both series of the damage alert exist before anything is counted', async () => {
    const expression = /expr: (.*damage_found_total.*)/.exec(read('prometheus/alerts.yaml'))?.[1] ?? '';
    const named = expression.match(/\bkimberlite_[a-z_]+/g) ?? [];
    expect(named).toHaveLength(2);
    const lines = (await quietMetrics().registry.metrics()).split('\n');
    for (const name of named) expect(lines).toContain(`${name} 0`);
  });

  it.each(files)('%s sets only variables that are read', (name) => {
    const known = [
      ...configKeys.map(({ key }) => variableOf(key)),
      ...['endpoints', 'config', 'ca', 'token', 'serviceHost'].map(variableOf),
    ];
    const named = [...read(name).matchAll(/\bKIMBERLITE_[A-Z_]+/g)].map(([variable]) => variable);
    expect(named.filter((variable) => !known.includes(variable))).toEqual([]);
  });

  it('the configuration file is valid', () => {
    const loaded = loadConfig({ file: join(deploy, 'systemd/node.yaml') });
    expect(loaded.ok ? '' : explainProblems(loaded.error)).toBe('');
    expect(loaded.ok && loaded.value.warnings).toEqual([]);
  });

  const compose = parse(read('docker/compose.yaml'), { merge: true }).services['node-0'].environment;
  const [container] = parseAllDocuments(read('kubernetes/kimberlite.yaml'))
    .map((document) => document.toJS())
    .find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
  const pod = Object.fromEntries(container.env.map(({ name, value }) => [name, value?.replace(/\$\(\w+\)/g, 'x')]));

  it.each([
    ['compose', compose],
    ['kubernetes', pod],
  ])('the environment of %s is a valid configuration', (_, env) => {
    const loaded = loadConfig({ file: join(deploy, 'systemd/node.yaml'), env });
    expect(loaded.ok ? explainProblems(loaded.value.warnings) : explainProblems(loaded.error)).toBe('');
    expect(loaded.value.config.advertisedClient).toBe(env.KIMBERLITE_ADVERTISED_CLIENT);
  });
});
