import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, type TestContext } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { alertRules, panelQueries, promtool, rulesFile } from './deployment.ts';

/**
 * A node's series without the `kimberlite_` prefix, with any labels after a space. A number is a constant, and a text
 * is a value for each minute in promtool's notation. Null: the node is down.
 */
type Node = Readonly<Record<string, number | string>> | null;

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
const keysLast = (hours: number) => ({ ...backup, provider_keys_expiry_timestamp_seconds: hours * 3600 });
const warns = (code: string, node: Node = backup): Node => ({ ...node, [`warning code="${code}"`]: 1 });
const runs = (hash: string, node: Node = backup): Node => ({ ...node, [`functions_module hash="${hash}"`]: 1 });

const withBackup = (series: Node): readonly Node[] => [primary, backup, { ...backup, ...series }];
const rising = (start: number, perMinute: number): string => `${start}+${perMinute}x40`;
const using = (percent: number | string): Node => ({ state_bytes: percent, state_budget_bytes: 100 });
/** A histogram of which `slow` in 100 observations take between one and 2.5 seconds. */
const durations = (name: string, slow: number): Node => ({
  [`${name}_bucket le="0.01"`]: rising(0, 100 - slow),
  [`${name}_bucket le="1"`]: rising(0, 100 - slow),
  [`${name}_bucket le="2.5"`]: rising(0, 100),
  [`${name}_bucket le="+Inf"`]: rising(0, 100),
});
const hour = 3600;
const mebibyte = 1_048_576;

/** The tickets are those firing after `minutes`. `pages` fire by then in addition to the early ones. */
interface Later {
  readonly minutes?: number;
  readonly pages?: readonly string[];
}

/** Name, nodes, the pages after 30 seconds, and the tickets after 12 minutes. */
const scenarios: readonly (readonly [string, readonly Node[], readonly string[], readonly string[], Later?])[] = [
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
  ['a failing renewal', [primary, warns('public-certificate-failing')], [], ['PublicRenewalFailing']],
  [
    'no public certificate',
    [primary, warns('public-certificate-missing')],
    [],
    [],
    { pages: ['PublicCertificateUrgent'] },
  ],
  ['a bad new certificate', [primary, warns('certificate-reload-failed')], [], ['ReloadFailed']],
  ['bad new token keys', [primary, warns('token-keys-reload-failed')], [], ['ReloadFailed']],
  ['a broken new module', [primary, warns('functions-reload-failed')], [], ['ReloadFailed']],
  [
    'a failing function',
    withBackup({ 'function_runs_total function="a",outcome="failed"': rising(0, 1) }),
    [],
    ['FunctionFailing'],
  ],
  [
    'a function that failed once',
    withBackup({ 'function_runs_total function="a",outcome="failed"': '0 1+0x40' }),
    [],
    [],
  ],
  [
    'timers that are retried',
    [primary, warns('timers-retrying', { ...backup, timers_retrying: 2 })],
    [],
    ['TimersRetrying'],
  ],
  ['a failed timer', [primary, warns('timers-failed', { ...backup, timers_failed: 1 })], [], ['TimersFailed']],
  ['a failed action', withBackup({ actions_failed: 1 }), [], ['ActionsFailed']],
  ['an overdue action', withBackup({ actions_overdue_seconds: 400 }), [], ['ActionsOverdue']],
  ['a short backlog of actions', withBackup({ actions_overdue_seconds: 60, actions_failed: 0 }), [], []],
  ['one module', [runs('a', primary), runs('a'), runs('a')], [], []],
  ['two modules', [runs('a', primary), runs('a'), runs('b')], [], ['FunctionsDiffer']],
  ['a node without the module', [runs('a', primary), runs('a'), backup], [], ['FunctionsDiffer']],
  ['a provider outage', [primary, warns('provider-keys-stale', keysLast(24))], [], ['ProviderKeysStale']],
  [
    'a long provider outage',
    [primary, warns('provider-keys-stale', keysLast(1))],
    ['ProviderKeysExpiring'],
    ['ProviderKeysStale'],
  ],
  ['no provider keys', [primary, warns('provider-keys-missing')], ['ProviderKeysMissing'], []],
  ['a filling heap', [primary, backup, { ...backup, heap_live_bytes: 60, heap_limit_bytes: 100 }], [], ['HeapHigh']],
  [
    'a quarantine',
    withBackup({ 'replica_status status="normal"': 0, 'replica_status status="quarantined"': 1 }),
    ['Quarantined'],
    ['NotNormal'],
  ],
  [
    'a backup far behind',
    [
      { ...primary, replica_commit_op: 5000 },
      { ...backup, replica_commit_op: 10 },
    ],
    [],
    ['Behind'],
  ],
  [
    'a refused peer',
    withBackup({ 'peer_refusals_total reason="wrong-secret"': rising(0, 1), 'peer_connected peer="0"': 0 }),
    [],
    ['PeerRefused', 'PeerApart'],
  ],
  ['a stopping peer', withBackup({ 'peer_refusals_total reason="stopping"': rising(0, 1) }), [], []],
  ['a clock that is off', withBackup({ clock_offset_seconds: -0.3 }), [], ['ClockOff']],
  ['a clock step', withBackup({ clock_jump_seconds: 20 }), [], ['ClockStepped']],
  ['a clock jump', withBackup({ clock_jump_seconds: hour }), [], [], { pages: ['ClockJumped'] }],
  ['log time ahead', withBackup({ log_time_ahead_seconds: 90 }), [], ['LogTimeAhead']],
  ['a filling disk', withBackup({ disk_spare_bytes: '9000000000-10000000x40' }), [], ['DiskFillsUp'], { minutes: 32 }],
  ['a large steady disk', withBackup({ disk_used_bytes: 1e11, disk_spare_bytes: 1e10 }), [], [], { minutes: 32 }],
  ['a disk in its reserve', withBackup({ disk_spare_bytes: 0 }), [], [], { pages: ['DiskNearlyFull'] }],
  ['a few misses', withBackup({ segment_read_seconds_total: rising(0, 3) }), [], []],
  [
    'a cache that is too small',
    withBackup({ segment_read_seconds_total: rising(0, 30) }),
    [],
    ['CacheMisses'],
    { minutes: 15 },
  ],
  ['a full disk', withBackup({ disk_low: 1, disk_full: 1 }), ['DiskFull'], ['DiskLow']],
  ['lasting damage', withBackup({ damage_found_total: 2, damage_repaired_total: 1 }), [], [], { pages: ['Damage'] }],
  ['a lack of CPU', withBackup({ nodejs_eventloop_lag_p99_seconds: 0.3 }), [], ['EventLoopLag']],
  ['a budget at 85%', withBackup(using(85)), [], ['BudgetHigh']],
  ['a budget at 97%', withBackup(using(97)), [], [], { pages: ['BudgetNearlyFull'] }],
  ['a growing state', withBackup(using(rising(55, 0.1))), [], ['BudgetFillsUp'], { minutes: 32 }],
  ['a first import', withBackup(using(rising(0, 1))), [], [], { minutes: 32 }],
  ['little memory', withBackup({ process_resident_memory_bytes: 95, memory_limit_bytes: 100 }), [], ['MemoryHigh']],
  ['slow requests', withBackup(durations('request_duration_seconds', 5)), [], ['RequestsSlow']],
  ['a slow disk', withBackup(durations('disk_sync_duration_seconds', 5)), [], ['DiskSlow']],
  ['a stalled disk', withBackup({ disk_writes_pending: 2, disk_writes_total: 70 }), [], ['DiskStalled']],
  ['overload', withBackup({ 'requests_waiting kind="write"': 2000 }), [], ['RequestsQueued']],
  [
    'a slow link',
    withBackup({ 'peer_round_trip_seconds peer="0"': 0.2, 'peer_queue_bytes peer="0"': 20 * mebibyte }),
    [],
    ['PeerSlow', 'PeerQueueHigh'],
  ],
  ['slow clients', withBackup({ client_queue_bytes: 200 * mebibyte }), [], ['ClientQueueHigh']],
  ['repeated failovers', withBackup({ replica_view: rising(1, 1) }), [], ['FrequentFailovers']],
  ['one failover that skips views', withBackup({ replica_view: '1 1 9+0x40' }), [], []],
  [
    'an old backup, then a restart',
    withBackup({ backup_last_success_timestamp_seconds: `${-27 * hour} stale` }),
    [],
    ['BackupOld'],
  ],
  ['a backup of yesterday', withBackup({ backup_last_success_timestamp_seconds: -23 * hour }), [], []],
  [
    'a current archive with an old base',
    withBackup({
      backup_last_success_timestamp_seconds: -90 * hour,
      archive_last_success_timestamp_seconds: rising(0, 60),
    }),
    [],
    ['BackupOld'],
  ],
  [
    'a move that stopped at its switch',
    withBackup({ 'tenant_move_seconds phase="released"': 30 }),
    ['TenantMoveStuck'],
    [],
  ],
  ['an abandoned copy', withBackup({ 'tenant_move_seconds phase="arriving"': 3 * hour }), [], ['TenantMoveSlow']],
  [
    'a running move',
    withBackup({ 'tenant_move_seconds phase="leaving"': 600, 'tenant_move_seconds phase="released"': 0 }),
    [],
    [],
  ],
  ['an old copy', withBackup(warns('old-copy')), [], ['OldCopy']],
  ['conflicting logs', withBackup(warns('log-conflict')), [], [], { pages: ['LogConflict'] }],
  ['a stopped archive', withBackup({ archive_last_success_timestamp_seconds: 0 }), [], ['ArchiveBehind']],
  ['a retired archive', withBackup({ archive_last_success_timestamp_seconds: 0, archive_retired: 1 }), [], []],
  ['no backup ever', withBackup({ backup_taken: 0 }), [], ['NoBackup'], { minutes: 35 }],
  ['a stopped archiver', withBackup(warns('archiver-stopped')), [], ['ArchiverStopped']],
  ['a gap ahead', withBackup(warns('archive-hold-filling')), [], [], { pages: ['ArchiveGapAhead'] }],
  ["an archiver's token to renew", withBackup(warns('archiver-token-expiring')), [], ['ArchiverTokenExpiring']],
  ['an archiver without a standby', withBackup(warns('archiver-alone')), [], ['ArchiverDegraded']],
  ['a replaced cluster', withBackup(warns('cluster-replaced')), [], [], { pages: ['ClusterReplaced'] }],
  ['a damaged archive', withBackup(warns('archive-damaged')), [], ['ArchiveDamaged']],
  ['an overdue verification', withBackup(warns('archive-unverified')), [], ['ArchiveUnverified']],
  ['a gap in the archive', withBackup({ archive_gaps_total: '0 0 1+0x40' }), [], ['ArchiveGap']],
  [
    'a busy cluster whose backups moved to another node',
    [
      { ...primary, backup_last_success_timestamp_seconds: -90 * hour, archive_last_success_timestamp_seconds: -hour },
      {
        ...backup,
        backup_last_success_timestamp_seconds: -23 * hour,
        archive_last_success_timestamp_seconds: rising(0, 60),
      },
      {
        ...backup,
        ...using(70),
        ...durations('request_duration_seconds', 0.5),
        ...durations('disk_sync_duration_seconds', 0.5),
        state_reclaimable_bytes: 30,
        disk_writes_pending: 2,
        disk_writes_total: rising(0, 1000),
        archive_gaps_total: 3,
        damage_found_total: 2,
        damage_repaired_total: 2,
      },
    ],
    [],
    [],
  ],
];

function seriesOf(node: Node, instance: number) {
  const own = Object.entries({ up: node === null ? 0 : 1, ...node });
  return own.map(([key, value]) => {
    const [name = '', labels = ''] = key.split(' ');
    const metric = /^(up$|process_|nodejs_)/.test(name) ? name : `kimberlite_${name}`;
    const values = typeof value === 'number' ? rising(value, 0) : value;
    return { series: `${metric}{job="kimberlite",instance="${instance}",${labels}}`, values };
  });
}

const firing = (severity: string, after: string, names: readonly string[]) => ({
  expr: `group by (alertname) (ALERTS{alertstate="firing",severity="${severity}"})`,
  eval_time: after,
  exp_samples: names.map((name) => ({ labels: `{alertname="Kimberlite${name}"}`, value: 1 })),
});

function runPromtool(context: TestContext, command: readonly string[], input: object): void {
  const program = promtool.require(context);
  const directory = temporaryDirectory();
  context.onTestFinished(directory.remove);
  const file = join(directory.path, 'input.json');
  writeFileSync(file, JSON.stringify(input));
  const { status, stdout, stderr } = spawnSync(program, [...command, file], { encoding: 'utf8', timeout: 200_000 });
  expect(status, stdout + stderr).toBe(0);
}

test('each failure fires exactly its alerts', { timeout: 240_000 }, (context) => {
  const tests = scenarios.map(([name, nodes, pages, tickets, { minutes = 12, pages: later = [] } = {}]) => ({
    name,
    interval: '1m',
    input_series: nodes.flatMap(seriesOf),
    promql_expr_test: [
      firing('page', '30s', pages),
      firing('page', `${minutes}m`, [...pages, ...later]),
      firing('ticket', `${minutes}m`, tickets),
    ],
  }));
  runPromtool(context, ['test', 'rules'], { rule_files: [rulesFile], evaluation_interval: '30s', tests });
});

test.each(alertRules)('$alert has a scenario and links to the runbook', ({ alert, annotations }) => {
  const tested = scenarios.flatMap(([, , pages, tickets, later]) => [...pages, ...tickets, ...(later?.pages ?? [])]);
  expect(tested.map((name) => `Kimberlite${name}`)).toContain(alert);
  // test/repo/docs.test.ts checks that the entry exists.
  expect(annotations.runbook_url).toMatch(/^deploy\/runbook\.md#[\w-]+$/);
});

test('every query of the Grafana dashboard parses', (context) => {
  const rules = panelQueries.map((expr, index) => ({ record: `panel:${index}`, expr }));
  expect(rules.length).toBeGreaterThan(0);
  runPromtool(context, ['check', 'rules'], { groups: [{ name: 'panels', rules }] });
});
