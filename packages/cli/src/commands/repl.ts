import { grantOf } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type ClusterOptions, type Context, endpointsOf, examples, wholeNumber, withCluster } from '../context.ts';
import { runRepl } from '../repl/prompt.ts';

export function addRepl(program: Command, context: Context): void {
  const command = withCluster(program.command('repl'), 'one line of JSON per statement')
    .summary('open an interactive prompt')
    .description(
      'Open a prompt with completion and history. It accepts JSON commands, JSON queries and short forms (type help).',
    )
    .option(
      '--tenant <n>',
      "select this tenant, as `use` does (default: the token's tenant)",
      wholeNumber('--tenant', 1, Number.MAX_SAFE_INTEGER),
    )
    .action(async (options: ClusterOptions & { readonly tenant?: number }) => {
      const endpoints = endpointsOf(context, options);
      const own = grantOf(endpoints)?.tenantId;
      const { tenant: tenantId = typeof own === 'number' ? own : null, json = false } = options;
      process.exitCode = await runRepl(context, endpoints, { tenantId, json });
    });
  examples(command, [
    ['connect to the local dev cluster', 'kimberlite repl'],
    ['run statements from a file, one per line', 'kimberlite repl --tenant 1 < statements.txt'],
    ['print results as JSON', 'echo \'get patients {"id":1}\' | kimberlite repl --tenant 1 --json'],
  ]);
}
