import { fileURLToPath } from 'node:url';
import {
  acknowledgedMinDefault,
  fileSystems,
  type HandOver,
  holdMsDefault,
  observeMsMax,
  remoteRateDefault,
  roundsDefault,
} from '@kimberlite/drill';
import {
  allowedScenarios,
  applicationRounds,
  applicationScenario,
  checkApplication,
  chooseScenarios,
  describeHostPlan,
  type DrillFlags,
  type DrillName,
  hasApplication,
  ignoresEndpoints,
  noiseDefault,
  notTested,
  ownClusterAdvice,
  planDrills,
  rateBesideApplication,
  runDrills,
  runnableScenarios,
  scenarioHelp,
} from '@kimberlite/drill/front-end';
import { askPrimary } from '@kimberlite/operations';
import { type DrillHosts, fail, UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { canAsk, confirm } from '../confirm.ts';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  type ExitCode,
  printJson,
  wholeNumber,
  withCredentials,
  withJson,
} from '../context.ts';
import { nodeCount } from '../dev/node-count.ts';
import { onSignals } from '../dev/stop-signals.ts';
import { withChosenCluster, withHosts } from '../drill-hosts.ts';
import { addProjectOptions, drillProject } from '../drill-project.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';
import { version } from '../version.ts';
import { addDrillRestore } from './drill-restore.ts';

/**
 * The lowest rate of calls per second. At a lower rate, the drill would mistake the pauses between calls for
 * interruptions of writes.
 */
const rateMin = 50;
/**
 * The largest amount of data that a drill may generate, in MiB. More would need a state budget above the highest that
 * can be set.
 */
const sizeMibMax = 262_144;
/** The number of users is limited, because each has connections of its own, all in one process. */
const usersMax = 1_000;
/** With less noise, the noisy tenant has too few rows for the bulk write whose time sets the limit on delays. */
const noiseMin = 2;

export function addDrill(program: Command, context: Context): void {
  const command = withCredentials(withJson(program.command('drill')))
    .summary('test failover under load')
    .description(
      'Start a scratch cluster on free ports, apply load and inject faults. The drill checks that no acknowledged write is lost\n' +
        'or duplicated, that calls are linearizable and that replicas have equal states. It reports how long writes stalled.\n' +
        'The exit code is 1 if a check fails.\n\n' +
        'With --workload FILE, the users of that module also call your application, and the drill checks its invariants.\n\n' +
        'With --cluster, it causes the faults on your own hosts, over ssh. It asks first, and each fault ends by itself.\n\n' +
        'With --endpoints, the drill uses a running cluster, in its own tenant, which it deletes after a pass. A supervisor\n' +
        'such as `kimberlite dev` or systemd must restart killed nodes. KIMBERLITE_ENDPOINTS alone never selects a cluster.',
    )
    // Unlike the description, this text is not rewrapped.
    .addHelpText('after', `\n${scenarioHelp()}`)
    .argument(
      '[scenario]',
      `run this scenario (default: ${applicationScenario} for an application on a scratch cluster)`,
    )
    .option(
      '--all',
      'run every scenario except observe, each on a new cluster; rolling-upgrade needs --from, and power-cut root; with --cluster, run those for real hosts',
    )
    .option('--report <file>', 'write the results and plots to this HTML file')
    .option(
      '--max-gap-ms <n>',
      'fail if no write is acknowledged for longer than this',
      wholeNumber('--max-gap-ms', 1, observeMsMax),
    )
    .option('--yes', 'start on a running cluster without asking')
    .option(
      '--allow-outage',
      'with --cluster, also allow faults that leave no majority, and so stop the cluster for all users',
    )
    .action(async (scenario: string | undefined, given: DrillFlags) => {
      const flags = await withChosenCluster(context, given);
      const note = (text: string): void => line(context.terminal.err, text);
      checkApplication(flags, context.directory);
      const names = await runnableScenarios(chooseScenarios(scenario, flags), flags, note);
      process.exitCode = await withHosts(context, names, flags, (hosts) =>
        act(context, hosts === undefined ? names : allowedScenarios(names, flags, hosts, note), flags, hosts),
      );
    });
  addLoadOptions(command);
  addProjectOptions(command);
  addClusterOptions(command);
  addDrillRestore(command, context, bin);
  examples(command, [
    ['test your application through failovers', 'kimberlite drill --workload drill.ts --report drill.html'],
    ['kill the primary three times', 'kimberlite drill kill-primary'],
    [
      'plot it, and fail if writes stall for a second',
      'kimberlite drill kill-primary --report drill.html --max-gap-ms 1000',
    ],
    ['also check transactions, watches, expiry and locks', 'kimberlite drill kill-primary --workload mixed'],
    ['kill two of five nodes at once, and keep all files', 'kimberlite drill kill-two --nodes 5 --out /tmp/drill'],
    ['cut off the primary on your own hosts', 'kimberlite drill partition-primary --cluster cluster'],
    ['test the running dev cluster', 'kimberlite drill kill-primary --endpoints ws://127.0.0.1:7001'],
    [
      'test a deployment with a fault of your own',
      "kimberlite drill observe --endpoints wss://db.example.com:7000 --command 'ssh db-1 sudo systemctl kill -s KILL --kill-who=main kimberlite'",
    ],
    ['test with eight times as much data as cache', 'kimberlite drill cold-start --data-mib 512 --cache-mib 64'],
    ['run every scenario and print JSON', 'kimberlite drill --all --json'],
  ]);
}

function addLoadOptions(command: Command): void {
  command
    .option(
      '--rounds <n>',
      `inject the fault this many times (default: ${roundsDefault}, or ${applicationRounds} for an application on a scratch cluster, or 1 for observe)`,
      wholeNumber('--rounds', 1, 10_000),
    )
    .option(
      '--acknowledged <n>',
      `wait for this many writes and this many reads before and after each fault (default: ${acknowledgedMinDefault}, or the rate if lower)`,
      wholeNumber('--acknowledged', 1, 1_000_000),
    )
    .option(
      '--workload <name|file>',
      "run your application's workload module, or plain, or mixed, which also checks transactions, watches, expiry and locks",
      'plain',
    )
    .option(
      '--users <n>',
      "run this many of the module's users at once (default: the module's number)",
      wholeNumber('--users', 1, usersMax),
    )
    .option(
      '--seed <n>',
      "repeat the users' random choices, though not their timing (default: random)",
      wholeNumber('--seed', 0, 2 ** 32 - 1),
    )
    .option(
      '--rate <n>',
      `limit the plain workload to this many calls a second (default: ${rateBesideApplication} beside an application, ${remoteRateDefault} with --cluster and for transfer and observe with --endpoints, else no limit)`,
      wholeNumber('--rate', rateMin, 1_000_000),
    )
    .option(
      '--noise <n>',
      `give noisy-tenant the data, timers and subscriptions of this many busy tenants (${noiseMin} to ${noiseDefault}; default: ${noiseDefault})`,
      wholeNumber('--noise', noiseMin, noiseDefault),
    );
}

function addClusterOptions(command: Command): void {
  command
    .option('--nodes <3|5>', 'set the number of nodes (default: 3, or 5 if the scenario needs them)', nodeCount)
    .option('--secure', 'start the new cluster with TLS and tokens')
    .option(
      '--data-mib <n>',
      'store this many MiB of rows first, and read and rewrite them at random (default: 256 for cold-start, else none)',
      wholeNumber('--data-mib', 1, sizeMibMax),
    )
    .option(
      '--cache-mib <n>',
      'limit the cache of each new node to this many MiB',
      wholeNumber('--cache-mib', 1, sizeMibMax),
    )
    .option('--from <file>', 'start rolling-upgrade from this older kimberlite.js')
    .addOption(
      new Option('--file-system <name>', 'run power-cut on this file system (default: ext4)').choices(fileSystems),
    )
    .option('--out <dir>', 'keep data and node logs here (default: a temporary directory, deleted after a pass)')
    .option('--endpoints <list>', 'use this running cluster (comma-separated ws:// or wss:// endpoints)')
    .option(
      '--duration <seconds>',
      `observe for this long (default: until Enter or Ctrl-C, or ${holdMsDefault / 1000} after --command)`,
      wholeNumber('--duration', 1, observeMsMax / 1000),
    )
    .option('--command <shell>', 'cause the fault of observe with this shell command')
    .option('--repair-command <shell>', 'undo that fault with this shell command, also after a failure or Ctrl-C');
}

const bin = fileURLToPath(new URL('../../bin/kimberlite.js', import.meta.url));

const handOver: HandOver = async (urls, { token, tls }) => {
  const answer = await askPrimary({ urls: [...new Set(urls)], token, tls }, '/transfer');
  return answer['ok'] === true ? null : String(answer['reason']);
};

async function act(
  context: Context,
  names: readonly DrillName[],
  flags: DrillFlags & ClusterOptions,
  hosts: DrillHosts | undefined,
): Promise<ExitCode> {
  const { terminal, directory, env } = context;
  const { out, err, colors } = terminal;
  const endpoints = flags.endpoints === undefined ? undefined : (hosts?.endpoints ?? endpointsOf(context, flags));
  const project = hasApplication(flags) ? await drillProject(context, flags, endpoints) : undefined;
  const environment = { directory, env, bin, version, endpoints, hosts, handOver, project };
  const plan = planDrills(names, flags, environment);
  const steps = hosts === undefined || names.includes('observe') ? [] : describeHostPlan(names, flags, hosts);
  for (const text of [...steps, ...(project?.served?.reach ?? [])]) line(err, text);
  if (steps.length > 0 || project?.served?.canReachOutside === true) await requireConsent(context, flags);
  const { release, ...signals } = listenForStop(context, names, flags);
  if (flags.all === true && flags.from === undefined && hosts === undefined)
    line(err, 'rolling-upgrade is skipped, because it needs --from');
  const ignoredEndpoints = ignoresEndpoints(environment, flags);
  if (ignoredEndpoints) {
    line(err, colors.yellow(`This drill starts a scratch cluster and does not test ${notTested}.`));
    line(err, colors.yellow(ownClusterAdvice(names)));
  }
  const onVerdict = (text: string, passed: boolean): void => {
    if (flags.json === true) return;
    const paint = passed ? colors.green : colors.red;
    // An application's report is long, so only its verdict and problems stand out.
    line(out, project === undefined ? paint(text) : text.replace(/^(?:\S| {2}[!>] ).*/gm, (each) => paint(each)));
  };
  const controls = { reporter: terminalReporter(terminal), onVerdict, ...signals };
  const { reports, isWritten } = await runDrills(plan, controls).finally(release);
  const failed = reports.filter(({ verdict }) => verdict !== 'pass').map(({ scenario }) => scenario);
  if (flags.json === true) printJson(context, flags.all === true ? reports : reports[0]);
  else if (flags.all === true) {
    const rest = failed.length === 0 ? '' : `; failed or could not run: ${failed.join(', ')}`;
    const scratch = ignoredEndpoints ? `on scratch clusters, not on ${notTested}` : 'on scratch clusters';
    const where = hosts === undefined ? scratch : `on ${hosts.nodes.map(({ host }) => host).join(', ')}`;
    line(out, `${reports.length - failed.length} of ${names.length} scenarios passed ${where}${rest}`);
  }
  return failed.length === 0 && isWritten ? 0 : 1;
}

/**
 * Asks the operator to confirm the drill. Unlike other commands, it requires `--yes` when there is no terminal, because
 * real users may notice a drill.
 */
async function requireConsent(context: Context, { yes }: DrillFlags): Promise<void> {
  if (yes === true) return;
  if (!canAsk(context)) throw new UsageFailure('There is no terminal to ask on. Add --yes to start this drill.');
  if (!(await confirm(context, 'Start the drill?', { isDrastic: true })))
    throw fail('Interrupted', 'The drill was not started.');
}

/**
 * Makes a signal abort the drill. If the operator causes the faults by hand, the first signal or Enter instead ends the
 * drill with a verdict.
 */
function listenForStop({ terminal }: Context, names: readonly DrillName[], { command, duration }: DrillFlags) {
  const abort = new AbortController();
  const finish = new AbortController();
  const isManual = names.includes('observe') && command === undefined;
  const removeHandlers = onSignals({
    onStop: () => (isManual ? finish : abort).abort(),
    // On a repeated signal, exit at once only with --command, because the drill may be waiting for the operator's
    // repair command. Otherwise aborting is enough, since it kills the drill's nodes at once.
    onKill: () => (command === undefined ? abort.abort() : process.exit(1)),
  });
  // With --duration, stdin is left alone: reading a terminal would suspend a background job.
  const input = isManual && duration === undefined ? process.stdin.resume() : null;
  input?.on('data', (chunk: Buffer) => chunk.includes('\n') && finish.abort()).on('error', () => undefined);
  if (isManual) line(terminal.err, `observe: press ${input === null ? '' : 'Enter or '}Ctrl-C to end with a verdict`);
  const release = (): void => {
    removeHandlers();
    input?.destroy();
  };
  return { signal: abort.signal, finish: finish.signal, release };
}
