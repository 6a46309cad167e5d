import { type ChildProcess, fork } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { ApplicationStage } from './stage.ts';
import { untilAborted } from './until-aborted.ts';
import {
  type Ask,
  type DrillSide,
  faultDescriptor,
  monotonicMs,
  openChannel,
  type Outline,
  type Settings,
  type Target,
  type WorkloadEvent,
  type WorkloadSide,
} from './channel.ts';
import { type InvariantResult, WorkloadError } from './record.ts';

export interface LoadOptions {
  /** The module's working directory. File paths in errors are relative to it. */
  readonly directory: string;
  readonly signal?: AbortSignal | undefined;
  /**
   * How long the workload's code may compute or wait before the drill reports that it hangs. Waiting for a call to the
   * cluster does not count.
   * @default 30000
   */
  readonly hangMs?: number;
}

export interface TenantAccess extends Partial<Pick<ApplicationStage, 'headers' | 'visitorToken' | 'token'>> {
  readonly endpoints: readonly string[];
  readonly access?: ApplicationStage['access'] | undefined;
  readonly tenantId: number;
}

/** The heap limit of the workload's process, which fits the million rows that an invariant may read. */
const heapMibMax = 2048;
/**
 * How long to wait for the module's error after its process has ended. A process that the module has started may keep
 * the pipe open.
 */
const faultReadMsMax = 1000;

/**
 * A workload module in a process of its own, where it can neither stall the drill's measurements nor choose its exit
 * code.
 */
export class WorkloadProcess {
  outline: Outline = { users: 0, stepPlace: '', invariants: [] };
  /** Aborts with a `WorkloadError` when the process ends. */
  readonly ended: AbortSignal;
  /** Rejects if the process ends, or the drill is aborted. */
  readonly ask: Ask<WorkloadSide>;
  private readonly child: ChildProcess;
  private readonly exited: Promise<void>;
  private tenant: TenantAccess = { endpoints: [], tenantId: 0 };
  private record: ((event: WorkloadEvent) => void) | undefined;

  private constructor(file: string, { directory, signal, hangMs = 30_000 }: LoadOptions) {
    const settings: Settings = { file, hangMs, originMs: monotonicMs() - performance.now() };
    const prefixes = [realpathSync(directory), resolve(directory)].filter((path) => path !== sep);
    // This relative path works in both the npm tarball and a checkout, because `cli` and `drill` are sibling
    // directories in each.
    const program = fileURLToPath(new URL('../../../cli/dist/bundle/workload-process.js', import.meta.url));
    const child = fork(program, [JSON.stringify(settings)], {
      cwd: directory,
      execArgv: [`--max-old-space-size=${heapMibMax}`],
      // Send the module's output to stderr, because the drill's stdout may be JSON.
      stdio: ['ignore', 2, 2, 'ipc', 'pipe'],
    });
    const ended = new AbortController();
    this.child = child;
    this.ended = ended.signal;
    this.exited = whyEnded(child, file).then((reason) =>
      ended.abort(new WorkloadError(prefixes.reduce((all, path) => all.replaceAll(path + sep, ''), reason))),
    );
    const ask = openChannel<WorkloadSide>(child, {
      target: () => targetOf(this.tenant),
      token: async (holder) => (await this.tenant.token?.(holder)) ?? '',
      record: (event) => this.record?.(event),
    } satisfies DrillSide);
    this.ask = (name, ...args) => untilAborted(untilAborted(ask(name, ...args), ended.signal), signal);
  }

  /** Runs the module's top level, and checks its shape. Throws a `WorkloadError`. */
  static async load(file: string, options: LoadOptions): Promise<WorkloadProcess> {
    const workload = new WorkloadProcess(resolve(options.directory, file), options);
    try {
      workload.outline = await workload.ask('load');
      return workload;
    } catch (error) {
      await workload.close();
      throw error;
    }
  }

  /** Chooses the tenant for the following calls. */
  attach(tenant: TenantAccess, record?: (event: WorkloadEvent) => void): void {
    this.tenant = tenant;
    this.record = record;
  }

  /**
   * Checks each invariant once, and writes nothing. It skips final invariants, which need only hold at the end of a
   * drill. Check one tenant at a time.
   */
  checkInvariants(tenant: TenantAccess): Promise<InvariantResult[]> {
    this.attach(tenant);
    return this.ask('checkOnce');
  }

  close(): Promise<void> {
    this.child.kill('SIGKILL');
    return this.exited;
  }
}

const targetOf = ({ tenantId, endpoints, access = {}, headers = {}, visitorToken }: TenantAccess): Target => ({
  tenantId,
  endpoints,
  headers,
  tls: access.tls && (access.tls.ca ? { ca: access.tls.ca() } : {}),
  adminToken: access.token?.(),
  visitorToken: visitorToken?.(),
});

async function whyEnded(child: ChildProcess, file: string): Promise<string> {
  const pipe = child.stdio[faultDescriptor] as Readable;
  const written = text(pipe).catch(() => '');
  const end = await new Promise<string>((resolve) => {
    child
      .on('exit', (code, signal) => resolve(signal ?? `code ${code}`))
      .on('error', ({ message }) => resolve(message));
  });
  const fault = await Promise.race([written, sleep(faultReadMsMax, '', { ref: false })]);
  pipe.destroy();
  const hint = end === 'SIGABRT' ? `, as it does beyond ${heapMibMax} MiB of memory` : '';
  return fault || `the workload's process ended with ${end}${hint} (${file})`;
}
