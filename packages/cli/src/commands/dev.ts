import { resolve } from 'node:path';
import { UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { besideModule } from '../beside-module.ts';
import { type Context, examples, wholeNumber } from '../context.ts';
import { applyEnvFile } from '../dev/env-file.ts';
import { type DevNodeCount, devNodeCount } from '../dev/node-count.ts';
import { runDev } from '../dev/run-dev.ts';
import { line } from '../terminal.ts';

interface Flags {
  readonly nodes?: DevNodeCount;
  readonly dataDir: string;
  readonly basePort: number;
  readonly machine?: string;
  readonly functions?: string;
  readonly site?: string;
  readonly tenant?: number;
  readonly fresh?: boolean;
  readonly secure?: boolean;
  readonly restart: boolean;
  readonly verbose?: boolean;
}

export function addDev(program: Command, context: Context): void {
  const command = program
    .command('dev')
    .summary('run a local cluster in this terminal')
    .description(
      'Run a cluster on loopback until Ctrl-C. Each node is a separate process and is restarted if it exits.\n' +
        'With base port P, node i serves clients at P+i, peers at P+10+i and its admin page at P+20+i.\n' +
        'The data is kept between runs.',
    )
    .option('--nodes <1|3|5>', 'set the number of nodes in a new cluster (default: 3)', devNodeCount)
    .option('--data-dir <dir>', 'store the data in this directory', '.kimberlite')
    .option('--base-port <port>', "set the first node's client port", wholeNumber('--base-port', 1, 65_500), 7001)
    .addOption(
      new Option(
        '--functions <module>',
        'serve these functions, and reload them on save; pass it on every start',
      ).conflicts('machine'),
    )
    .option(
      '--tenant <n>',
      "create this tenant and the module's tables, update them on save, and allow public functions there",
      wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER),
    )
    .option('--site <dir>', 'serve the built web site in this directory; pass it on every start')
    .option('--machine <module>', 'run this state machine instead of tables; pass it on every start')
    .option('--fresh', "delete the dev cluster's data first; fails if the directory holds other files")
    .option(
      '--secure',
      'require TLS and tokens, also on later starts; writes ca.pem and admin.token to the data directory',
    )
    .option('--no-secure', 'turn TLS and tokens off again')
    .option('--no-restart', 'do not restart nodes that exit')
    .option('--verbose', 'show all node log lines, not only warnings and errors')
    .action(async (flags: Flags) => {
      if (flags.tenant !== undefined && flags.functions === undefined)
        throw new UsageFailure('--tenant needs --functions. Example: kimberlite dev --functions app.ts --tenant 1');
      const note = flags.functions && applyEnvFile(resolve(context.directory, '.env'), process.env);
      if (note) line(context.terminal.err, note);
      const run = (): Promise<0 | 1> =>
        runDev(context, {
          nodes: flags.nodes,
          directory: resolve(context.directory, flags.dataDir),
          basePort: flags.basePort,
          machine: flags.machine === undefined ? undefined : resolve(context.directory, flags.machine),
          functions: flags.functions === undefined ? undefined : resolve(context.directory, flags.functions),
          site: flags.site === undefined ? undefined : resolve(context.directory, flags.site),
          tenantId: flags.tenant,
          fresh: flags.fresh === true,
          secure: flags.secure,
          restart: flags.restart,
          verbose: flags.verbose === true,
          afterwards: 'the data is kept',
        });
      const loadsModule = flags.functions !== undefined || flags.machine !== undefined;
      process.exitCode = await (loadsModule ? besideModule(context, run) : run());
    });
  examples(command, [
    ['run three nodes on ports 7001 to 7003', 'kimberlite dev'],
    ['run one node, without replication', 'kimberlite dev --nodes 1'],
    ['serve your functions, and create their tables', 'kimberlite dev --functions ./app.ts --tenant 1'],
    ['run your own state machine', 'kimberlite dev --machine ./auction.js'],
    ['require TLS and tokens, as in production', 'kimberlite dev --secure'],
    ['run a separate cluster of five nodes', 'kimberlite dev --nodes 5 --data-dir /tmp/five --base-port 8001'],
    [
      'allow connections from a local web application',
      'KIMBERLITE_ALLOWED_ORIGINS=http://localhost:5173 kimberlite dev',
    ],
    ['kill a node and watch it restart', 'kill -9 $(kimberlite status --json | jq ".replicas[0].pid")'],
  ]);
}
