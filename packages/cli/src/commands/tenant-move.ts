import { type CheckName, checkNames, runMove } from '@kimberlite/backup';
import { withTls } from '@kimberlite/base';
import { type Endpoints, fail, parseEndpoints, UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { logIn, openDirectory } from '../cluster-access.ts';
import { type ClusterOptions, type Context, endpointsOf, examples, printJson } from '../context.ts';
import { onSignals } from '../dev/stop-signals.ts';
import { listOf } from '../security-arguments.ts';
import { terminalReporter } from '../terminal-reporter.ts';
import { line } from '../terminal.ts';

export interface DestinationFlags extends ClusterOptions {
  readonly to?: readonly string[];
  readonly advertise?: readonly string[];
  readonly toCluster?: string;
  readonly toCa?: string;
  readonly toTokenFile?: string;
}

interface Flags extends DestinationFlags {
  readonly skipCheck?: readonly CheckName[];
  readonly resume?: boolean;
  readonly abort?: boolean;
  readonly targetLost?: boolean;
}

export const withDestination = (command: Command): Command =>
  command
    .option('--to <list>', 'reach the target at these comma-separated endpoints', (text) =>
      parseEndpoints(text, '--to'),
    )
    .option('--to-cluster <dir>', "take the target's endpoints and credentials from its directory")
    .option('--advertise <list>', 'send clients to these endpoints (default: --to)', (text) =>
      parseEndpoints(text, '--advertise'),
    )
    .option('--to-token-file <file>', "log in to the target with this token (default: the source's)")
    .option('--to-ca <file>', "trust this certificate authority for the target (default: the source's)");

interface Destination {
  /** The target cluster's endpoints. Undefined if no flag names the target, as when an interrupted move is resumed. */
  readonly to: readonly string[] | undefined;
  readonly loginAt: (urls: readonly string[]) => Endpoints;
}

export async function destinationOf(context: Context, flags: DestinationFlags): Promise<Destination> {
  const { toCluster, toCa: ca, toTokenFile: tokenFile } = flags;
  const own = {
    ...(ca !== undefined && { ca, caFlag: '--to-ca' }),
    ...(tokenFile !== undefined && { tokenFile, tokenFlag: '--to-token-file' }),
  };
  const path = toCluster ?? flags.cluster;
  if (path === undefined)
    return { to: flags.to, loginAt: (urls) => endpointsOf(context, { ...flags, ...own, endpoints: urls.join() }) };
  const directory = await openDirectory(context, path, '--to-cluster');
  // Without `--to-cluster`, log in to the target with the source's directory. Clusters of one fleet share their CA and
  // signing key.
  const options = toCluster === undefined ? { ...flags, ...own, isForFleet: true } : own;
  const login = await logIn(context, directory, options);
  const to = flags.to ?? (toCluster === undefined ? undefined : login.urls);
  return { to, loginAt: (urls) => ({ ...login, urls: login.tls === undefined ? urls : urls.map(withTls) }) };
}

function parseCheck(name: string): string {
  if (checkNames.includes(name as CheckName)) return name;
  throw new UsageFailure(`--skip-check takes ${checkNames.join(', ')}, not "${name}".`);
}

export function defineMove(command: Command, context: Context): void {
  withDestination(command)
    .description(
      'Copy a tenant while it serves, hold its writes for a moment, compare the copies, and send its clients to the target.\n' +
        "It is safe to interrupt: run it again to continue. It needs admin tokens and both clusters' admin ports.",
    )
    .option(
      '--skip-check <a,b>',
      `move although these checks fail: ${checkNames.join(', ')}`,
      listOf('--skip-check', parseCheck),
    )
    .addOption(new Option('--resume', 'continue a move, but do not begin one').conflicts('abort'))
    .option('--abort', 'keep the tenant at the source, and delete the copy')
    .option('--target-lost', 'abort without the target, which must never run again; loses any writes that it accepted')
    .action((tenantId: number, flags: Flags) => move(context, tenantId, flags));
  examples(command, [
    ['move tenant 7', 'kimberlite tenant move 7 --endpoints wss://a.internal:7001 --to wss://b.internal:7001'],
    ['move it by the directories', 'kimberlite tenant move 7 --cluster a --to-cluster b'],
    ['give up an unfinished move', 'kimberlite tenant move 7 --endpoints wss://a.internal:7001 --abort'],
  ]);
}

async function move(context: Context, tenantId: number, flags: Flags): Promise<void> {
  const { abort = false, targetLost: isTargetLost = false } = flags;
  if (isTargetLost && !abort) throw new UsageFailure('--target-lost needs --abort.');
  const source = endpointsOf(context, flags);
  const destination = await destinationOf(context, flags);
  const startMs = performance.now();
  const [stop, insist] = [new AbortController(), new AbortController()];
  const restoreSignals = onSignals({ onStop: () => stop.abort(), onKill: () => insist.abort() });
  const report = await runMove({
    tenantId,
    action: abort ? 'abort' : flags.resume === true ? 'resume' : 'move',
    source,
    ...destination,
    advertised: flags.advertise,
    skipped: flags.skipCheck ?? [],
    isTargetLost,
    reporter: terminalReporter(context.terminal),
    stop: stop.signal,
    insist: insist.signal,
  }).finally(restoreSignals);
  const { outcome, rows, fences, pausedMs } = report;
  const where = report.endpoints.join(',');
  if (abort && outcome === 'moved')
    throw fail('TenantMoved', `Tenant ${tenantId} has already moved to ${where}.`, 'To undo that, move it back.');
  if (!abort && outcome === 'aborted')
    throw fail(
      'MoveAborted',
      `The move of tenant ${tenantId} was aborted.`,
      'Run the command again to begin a new one.',
    );
  const { out, err } = context.terminal;
  if (report.isCopyLeft && !isTargetLost)
    line(
      err,
      'warning: the target may keep a hidden copy. To delete it, repeat the command with --to once the target answers.',
    );
  const elapsedMs = Math.round(performance.now() - startMs);
  if (flags.json === true) return printJson(context, { ok: true, tenantId, ...report, elapsedMs });
  if (abort) return line(out, `Tenant ${tenantId} is no longer being moved.`);
  line(out, `Tenant ${tenantId} has moved to ${where}.`);
  if (fences > 0)
    line(
      out,
      `${rows.toLocaleString('en-US')} rows in ${(elapsedMs / 1000).toFixed(1)} s; the switch took ${pausedMs} ms.`,
    );
}
