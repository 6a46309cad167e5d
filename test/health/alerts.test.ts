import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/dev-cluster.ts';
import { findProgram } from '../support/programs.ts';

const promtool = findProgram({ names: ['promtool'], variable: 'PROMTOOL', install: 'apt-get install prometheus' });
const rules = fileURLToPath(new URL('../../deploy/prometheus/alerts.yaml', import.meta.url));

/** A node's series without the `kimberlite_` prefix, with any label after a space. Null: the node is down. */
type Node = Readonly<Record<string, number>> | null;

const oldIsolated = { replica_up: 1, 'replica_status status="normal"': 1, replica_is_primary: 0, replica_view: 1 };
const old = { ...oldIsolated, clock_offset_seconds: 0 };
const stopped = { cluster_can_commit: 0, cluster_can_lose: 0, cluster_voters: 3 };
const backup = { ...old, ...stopped, replica_has_quorum: 1, replica_caught_up: 1 };
const leads = { replica_is_primary: 1 };
const primary = { ...backup, ...leads, cluster_can_commit: 1, cluster_can_lose: 1 };
const exposed = { ...primary, cluster_can_lose: 0 };
const isolated = { ...backup, replica_has_quorum: 0 };
const deposed = { ...isolated, ...leads, replica_view: 0 };
const expiresIn = (days: number) => ({ ...backup, tls_certificate_expiry_timestamp_seconds: days * 86_400 });
const warns = (code: string, node: Node = backup): Node => ({ ...node, [`warning code="${code}"`]: 1 });

/** Name, nodes, the pages after 30 seconds, and the tickets after 11 minutes. */
const scenarios: readonly (readonly [string, readonly Node[], readonly string[], readonly string[]])[] = [
  ['healthy', [primary, backup, backup], [], []],
  ['one node', [{ ...exposed, cluster_voters: 1 }], [], []],
  ['all links cut', [{ ...isolated, ...leads }, isolated, isolated], ['NoMajority', 'CannotCommit'], ['OutOfSync']],
  ['all down', [null, null, null], ['NoMajority', 'NoPrimary'], ['NodeDown']],
  ['one backup cut', [exposed, backup, isolated], [], ['NoRedundancy', 'OutOfSync']],
  ['a lagging backup', [exposed, backup, { ...backup, replica_caught_up: 0 }], [], ['NoRedundancy', 'OutOfSync']],
  ['a deposed primary', [deposed, exposed, backup], [], ['NoRedundancy', 'OutOfSync']],
  ['standbys down', [primary, backup, backup, null, null, null], [], ['NodeDown']],
  ['stalled writes', [{ ...primary, ...stopped }, backup, backup], ['CannotCommit'], []],
  ['a version 1 primary', [{ ...old, ...leads }, backup, old], [], []],
  ['a version 1 successor', [deposed, { ...old, ...leads }, old], [], ['OutOfSync']],
  [
    'version 1, all links cut',
    [{ ...oldIsolated, ...leads }, oldIsolated, isolated],
    ['NoMajority'],
    ['ClockAlone', 'OutOfSync'],
  ],
  ['a warning', [primary, backup, { ...backup, 'warning code="budget-exceeds-heap"': 1 }], [], ['Warning']],
  ['a fresh short-lived certificate', [primary, expiresIn(1)], [], []],
  ['a certificate to renew', [primary, warns('certificate-expiring', expiresIn(4))], [], ['CertificateExpiring']],
  [
    'a certificate about to expire',
    [primary, warns('certificate-expiring', expiresIn(2))],
    ['CertificateExpiryImminent'],
    ['CertificateExpiring'],
  ],
  ['a bad new certificate', [primary, warns('certificate-reload-failed')], [], ['ReloadFailed']],
  ['bad new token keys', [primary, warns('token-keys-reload-failed')], [], ['ReloadFailed']],
  ['a filling heap', [primary, backup, { ...backup, heap_live_bytes: 60, heap_limit_bytes: 100 }], [], ['HeapHigh']],
];

function seriesOf(node: Node, instance: number) {
  const own = Object.entries(node ?? {}).map(([name, value]) => [`kimberlite_${name}`, value] as const);
  return [['up', node === null ? 0 : 1] as const, ...own].map(([key, value]) => {
    const [name, label = ''] = key.split(' ');
    return { series: `${name}{job="kimberlite",instance="${instance}",${label}}`, values: `${value}+0x12` };
  });
}

const firing = (severity: string, after: string, names: readonly string[]) => ({
  expr: `group by (alertname) (ALERTS{alertstate="firing",severity="${severity}"})`,
  eval_time: after,
  exp_samples: names.map((name) => ({ labels: `{alertname="Kimberlite${name}"}`, value: 1 })),
});

test('each failure fires exactly its alerts', (context) => {
  const program = promtool.require(context);
  const directory = temporaryDirectory();
  context.onTestFinished(directory.remove);
  const tests = scenarios.map(([name, nodes, pages, tickets]) => ({
    name,
    interval: '1m',
    input_series: nodes.flatMap(seriesOf),
    promql_expr_test: [firing('page', '30s', pages), firing('ticket', '11m', tickets)],
  }));
  const file = join(directory.path, 'tests.json');
  writeFileSync(file, JSON.stringify({ rule_files: [rules], evaluation_interval: '30s', tests }));
  const { status, stdout, stderr } = spawnSync(program, ['test', 'rules', file], {
    encoding: 'utf8',
    timeout: 100_000,
  });
  expect(status, stdout + stderr).toBe(0);
});
