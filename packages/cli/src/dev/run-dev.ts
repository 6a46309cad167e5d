import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expectMachine } from '@kimberlite/backup';
import { escapeControls } from '@kimberlite/base';
import { type LoadedMachine, type Reloaded, type StoppableFunctions, writeMachineMarker } from '@kimberlite/node';
import { configOfFile, exportLines, fileNames } from '@kimberlite/operations';
import type { Context } from '../context.ts';
import { chooseEndpoints } from '../endpoints.ts';
import { machineFrom, requireFunctions } from '../machine-option.ts';
import { schemaOf } from '../deploy/migrate-module.ts';
import { formatNode } from '../node-process.ts';
import { line } from '../terminal.ts';
import { type DevCredentials, prepareCredentials } from './credentials.ts';
import { updateTables } from './dev-tables.ts';
import {
  type DevCluster,
  type DevModules,
  type DevNode,
  nodesOf,
  planSecurity,
  planStart,
  requireStopped,
  wipe,
  writeCluster,
  writeConfigs,
} from './layout.ts';
import { takeLock } from './lock.ts';
import { type DevNodeCount, nodesText } from './node-count.ts';
import { showLine, showOutput } from './node-lines.ts';
import { requireFreePorts } from './ports.ts';
import { reloadOnSave } from './reload-on-save.ts';
import { onSignals } from './stop-signals.ts';
import { Supervisor } from './supervisor.ts';
import { clusterAnswers } from './wait.ts';

export interface DevOptions extends DevModules {
  readonly nodes: DevNodeCount | undefined;
  /** The absolute path of the dev cluster's directory. */
  readonly directory: string;
  readonly basePort: number;
  readonly fresh: boolean;
  /** Whether the cluster uses TLS and tokens. @default as on the previous start */
  readonly secure?: boolean | undefined;
  readonly restart: boolean;
  readonly verbose: boolean;
  /** Completes the message about what Ctrl-C does. */
  readonly afterwards: 'the data is kept' | 'the copy is then deleted';
}

/** What the nodes run besides the table kernel. */
interface Application {
  readonly machineName: string | undefined;
  readonly functions: StoppableFunctions | null;
  /** A time before the functions were read. */
  readonly readMs: number;
}

/** Nodes allow themselves five seconds to stop. After this they are killed. */
const stopTimeoutMs = 15_000;
const answerTimeoutMs = 60_000;
const bin = fileURLToPath(new URL('../../bin/kimberlite.js', import.meta.url));

/** Runs until stopped. Resolves to the exit code: 0 after a clean stop. */
export async function runDev(context: Context, options: DevOptions): Promise<0 | 1> {
  const { directory } = options;
  const machine = await machineFrom(context, options.machine);
  const readMs = Date.now();
  const functions = options.functions === undefined ? null : await requireFunctions(context, options.functions);
  if (functions !== null && options.tenantId !== undefined) schemaOf(functions);
  const lock = takeLock(directory);
  try {
    if (options.fresh) {
      await requireStopped(directory, lock.stale);
      wipe(directory);
    }
    const plan = planStart(directory, options.nodes);
    const before = plan.type === 'start' ? plan.cluster : null;
    const count = before?.nodes ?? options.nodes ?? 3;
    const nodes = nodesOf(directory, options.basePort, count);
    if (before !== null) expectMachine(join(directory, 'node-0'), machine);
    await requireFreePorts(nodes, lock.stale);
    const clusterId = before?.clusterId ?? randomBytes(16).toString('hex');
    const cluster: DevCluster = {
      clusterId,
      nodes: count,
      basePort: options.basePort,
      formatted: before !== null,
      ...planSecurity(directory, before, options.secure),
    };
    if (before === null) await formatAll(context, directory, cluster, nodes, machine);
    writeCluster(directory, { ...cluster, formatted: true });
    writeConfigs(cluster, nodes, options);
    // Validate the configurations now, so that an unsafe site directory is reported once. Otherwise each node would
    // refuse it and be restarted again and again.
    if (options.site !== undefined) for (const node of nodes) configOfFile(node.configFile);
    const credentials = cluster.secure === true ? await prepareCredentials(directory, cluster) : null;
    return await supervise(context, options, nodes, credentials, {
      machineName: machine?.machine.name,
      functions,
      readMs,
    });
  } finally {
    lock.release();
  }
}

/**
 * Formats every node's data directory. Anything that an interrupted first start left there may be deleted, because no
 * node has run yet.
 */
async function formatAll(
  context: Context,
  directory: string,
  cluster: DevCluster,
  nodes: readonly DevNode[],
  machine: LoadedMachine | null,
): Promise<void> {
  line(context.terminal.err, `Preparing ${nodesText(nodes.length)} in ${directory} …`);
  wipe(directory);
  writeCluster(directory, cluster);
  writeConfigs(cluster, nodes);
  for (const node of nodes) {
    await formatNode(configOfFile(node.configFile));
    if (machine !== null) writeMachineMarker(node.dataDir, machine.machine.name);
  }
}

async function supervise(
  context: Context,
  options: DevOptions,
  nodes: readonly DevNode[],
  credentials: DevCredentials | null,
  application: Application,
): Promise<0 | 1> {
  const { terminal } = context;
  const warn = (text: string): void => line(terminal.err, terminal.colors.yellow(text));
  let ended = false;
  let resolveEnd: (code: 0 | 1) => void = () => undefined;
  const end = new Promise<0 | 1>((resolve) => {
    resolveEnd = (code) => {
      ended = true;
      resolve(code);
    };
  });
  // Hide warnings during the start, when nodes cannot reach each other yet.
  let levelMin = options.verbose ? 0 : 50;
  const supervisor = new Supervisor({
    nodes,
    bin,
    restart: options.restart,
    warn,
    onLine: (node, text, stream) => {
      const { colors } = terminal;
      const isOutput = stream === 'stdout' && !options.verbose;
      const shown = isOutput
        ? showOutput(node.replica, text, colors)
        : showLine(node.replica, text, { levelMin, colors });
      if (shown !== null && !ended) line(terminal.err, shown);
    },
    onAllDown: () => {
      warn('All nodes are down.');
      resolveEnd(1);
    },
  });
  const stop = async (): Promise<void> => {
    ended = true;
    line(terminal.err, 'Stopping …');
    const timer = setTimeout(() => {
      warn('The nodes did not stop in time; killing them.');
      supervisor.kill();
    }, stopTimeoutMs);
    await supervisor.stop();
    clearTimeout(timer);
    const kept = options.afterwards === 'the data is kept' ? ' The data is kept for the next start.' : '';
    line(terminal.err, `Stopped.${kept}`);
    resolveEnd(0);
  };
  const release = onSignals(
    {
      onStop: () => void stop(),
      onKill: () => {
        warn('Killing the nodes at once; acknowledged writes are on disk.');
        supervisor.kill();
      },
    },
    () => {
      line(terminal.err, 'SIGHUP: reloading certificates, keys and functions.');
      supervisor.reload();
    },
  );
  try {
    supervisor.start();
    const { functions, readMs } = application;
    const needsNewest = options.tenantId !== undefined;
    const giveUp = (): boolean => ended;
    const answers = await clusterAnswers(nodes, { timeoutMs: answerTimeoutMs, giveUp, credentials, needsNewest });
    if (!options.verbose) levelMin = 40;
    if (!ended) await Promise.race([updateTables(terminal, options, nodes, credentials, functions), end]);
    if (ended) return await end;
    if (answers) printWelcome(context, options, nodes, credentials !== null, application);
    else warn('The cluster is not ready yet. Run `kimberlite status` to check each node.');
    if (functions !== null) {
      void reloadOnSave({
        files: functions.files,
        readMs,
        // Migrate the tables before reloading the functions. A reload reruns the live queries, whose new code may need
        // the new schema.
        reload: () => updateTables(terminal, options, nodes, credentials).then(() => supervisor.reloadFunctions()),
        report: (results) => printReload(context, results),
        hasEnded: giveUp,
      });
    }
    return await end;
  } finally {
    release();
  }
}

function printReload({ terminal: { err, colors } }: Context, results: readonly Reloaded[]): void {
  const problems = new Set(results.flatMap(({ problem }) => problem ?? []));
  for (const problem of problems) line(err, colors.red(`Keeping the previous functions: ${escapeControls(problem)}`));
  if (problems.size === 0)
    line(err, colors.green(`Reloaded the functions on ${nodesText(results.length)} (module ${results[0]?.hash}).`));
}

/**
 * Prints the message that the cluster is up. Only client endpoints appear as ws:// URLs, so that any such URL can be
 * copied into a program.
 */
function printWelcome(
  context: Context,
  options: DevOptions,
  nodes: readonly DevNode[],
  isSecure: boolean,
  { machineName, functions }: Application,
): void {
  const { out, colors } = { out: context.terminal.out, colors: context.terminal.colors };
  const s = isSecure ? 's' : '';
  const endpoints = nodes.map((node) => `ws${s}://127.0.0.1:${node.client}`);
  // Whether other commands in this directory find the cluster without --endpoints.
  const found = chooseEndpoints(undefined, {}, context.directory).join() === endpoints.join();
  const flag = found || isSecure ? '' : ` --endpoints ${endpoints.join(',')}`;
  const quoted = endpoints.map((endpoint) => `'${endpoint}'`).join(', ');
  line(out, colors.green(`Kimberlite is up: ${nodesText(nodes.length)}, data in ${options.directory}`));
  line(out);
  for (const node of nodes) {
    line(
      out,
      `  node ${node.replica}  ${endpoints[node.replica] ?? ''}  ${colors.dim(`admin http${s}://127.0.0.1:${node.admin}/`)}`,
    );
  }
  line(out);
  if (options.site !== undefined) line(out, `Site: http${s}://127.0.0.1:${options.basePort}/\n`);
  if (functions !== null) {
    line(out, `Functions (reloaded on save): ${Object.keys(functions.functions).join(', ') || 'none'}`);
    if (options.tenantId === undefined && 'tables' in functions.exports)
      line(out, "Add --tenant 1 to create that tenant and the module's tables.");
    line(out);
  }
  line(out, 'Connect from another terminal:');
  if (isSecure && !found) for (const text of exportLines(options.directory, endpoints)) line(out, text);
  if (options.tenantId !== undefined) {
    line(out, `  npx kimberlite tables --tenant ${options.tenantId}${flag}`);
    line(out, `  npx kimberlite call NAME '{}' --tenant ${options.tenantId}${flag}`);
  } else if (machineName === undefined) {
    line(out, `  npx kimberlite exec '{"type":"CreateTenant","tenantId":1,"name":"clinic"}'${flag}`);
    line(out, `  npx kimberlite query '{"tenantId":0,"table":"$tenants"}'${flag}`);
    line(out, `  npx kimberlite repl${flag}      ${colors.dim('(type help)')}`);
  }
  line(out, `  npx kimberlite status${flag}`);
  line(out);
  line(out, 'or from a program:');
  const [connect, entry] = machineName === undefined ? ['connect', 'client'] : ['connectMachine', 'machine-client'];
  line(out, `  import { ${connect} } from 'kimberlite/${entry}';`);
  if (isSecure) {
    const read = (name: string): string => `readFileSync(${JSON.stringify(join(options.directory, name))}, 'utf8')`;
    line(out, `  import { readFileSync } from 'node:fs';`);
    line(out, `  const ca = ${read(fileNames.ca)};`);
    line(out, `  const token = ${read(fileNames.adminToken)}.trim();`);
  }
  const machine = machineName === undefined ? '' : `machine: '${machineName}', `;
  line(
    out,
    `  const db = await ${connect}({ ${machine}endpoints: [${quoted}]${isSecure ? ', token, tls: { ca }' : ''} });`,
  );
  line(out);
  line(out, colors.dim(`Ctrl-C stops it; ${options.afterwards}.`));
}
