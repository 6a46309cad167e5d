import { escapeControls } from '@kimberlite/base';
import type { ReadOptions } from '@kimberlite/client';
import { callFunction, type JsonCallReport } from '@kimberlite/client/embedded';
import { onInterrupt, withClient } from '@kimberlite/tooling';
import { toJson } from '@kimberlite/wire';
import { type Command, Option } from 'commander';
import {
  type ClusterOptions,
  type Context,
  endpointsOf,
  examples,
  printJson,
  wholeNumber,
  withCluster,
} from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { tenantOf } from '../tenant-command.ts';
import { line, type Terminal } from '../terminal.ts';

interface Flags extends ClusterOptions {
  readonly tenant?: number;
  readonly idempotencyKey?: string;
  readonly retryRejected?: true;
  readonly consistency?: 'linearizable' | 'local';
  readonly atLeast?: number;
  readonly timeoutMs?: number;
}

export function addCall(program: Command, context: Context): void {
  const whole = (flag: string, min: number) => wholeNumber(flag, min, Number.MAX_SAFE_INTEGER);
  const command = withCluster(program.command('call'))
    .summary('call a mutation, a query function or an action')
    .description(
      "Call a function of the nodes' module, and print its result as JSON. A Date is ISO 8601 text, a bigint is a string of\n" +
        'digits, and bytes are base64. The exit code is 1 if the function rejects the call or fails.',
    )
    .argument('<name>', 'call the function of this name')
    .argument('[json]', 'pass this input; - reads stdin')
    .option('--tenant <n>', "select the tenant (default: the token's, or 1)", whole('--tenant', 1))
    .option('--idempotency-key <key>', 'commit a mutation once, even if it is called again with this key')
    .option('--retry-rejected', 'let the key remember only a commit, so that a rejected call can be made again')
    .option('--timeout-ms <n>', 'wait this long, as for a slow action (default: 30000)', whole('--timeout-ms', 1))
    .addOption(
      new Option('--consistency <level>', 'set how current a query must be (default: linearizable)')
        .choices(['linearizable', 'local'])
        .conflicts('atLeast'),
    )
    .option(
      '--at-least <position>',
      'let any node that has applied this position answer a query',
      whole('--at-least', 0),
    )
    .action((name: string, json: string | undefined, flags: Flags) => call(context, name, json, flags));
  examples(command, [
    ['call a mutation', `kimberlite call order '{"sku":"tea"}' --idempotency-key req-7`],
    ['call a query without input', 'kimberlite call myOrders --token-file ada.token'],
  ]);
}

async function call(context: Context, name: string, json: string | undefined, flags: Flags): Promise<void> {
  const input = json === undefined ? undefined : await readArgument(context, json);
  const endpoints = endpointsOf(context, flags);
  const tenantId = tenantOf(flags, endpoints);
  const { idempotencyKey, retryRejected, atLeast, timeoutMs } = flags;
  const consistency: ReadOptions['consistency'] = atLeast === undefined ? flags.consistency : { atLeast };
  const report = await withClient(endpoints, (client) => {
    // Ctrl-C aborts the call, whose error then tells whether it may still take effect.
    const interrupted = new AbortController();
    const release = onInterrupt(() => interrupted.abort());
    const options = {
      signal: interrupted.signal,
      idempotencyKey,
      retryRejected,
      timeoutMs,
      ...(consistency && { consistency }),
    };
    return callFunction(client, { tenantId, name, input }, options).finally(release);
  });
  if (flags.json === true) printJson(context, toJson(report));
  else printReport(context.terminal, report);
  process.exitCode = report.ok ? 0 : 1;
}

/** Only the result goes to stdout, so that a script can parse it. */
function printReport({ out, err, colors }: Terminal, report: JsonCallReport): void {
  if (report.ok) {
    line(out, JSON.stringify(report.result, null, 2));
    const mutation = report.isReplay === true ? 'duplicate: the original result, from' : 'committed at';
    line(err, colors.dim(`${report.isReplay === undefined ? 'as of' : mutation} position ${report.position}`));
    return;
  }
  const { code, message, outcome, details } = report.error;
  const more = code === 'FunctionRejected' && details !== null ? `: ${JSON.stringify(details)}` : '';
  line(err, `${colors.red('error:')} ${code}: ${escapeControls(message + more)}`);
  if (outcome !== 'unknown') return;
  const doubt =
    code === 'FunctionRejected' ? 'mutations that it called may have committed' : 'the call may still take effect';
  line(err, colors.yellow(`The outcome is unknown: ${doubt}. Check before retrying.`));
}
