import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer, isIPv6, type Server } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fail } from '@kimberlite/tooling';
import { Envelope, loginCommand } from './envelope.ts';
import type { Host, RunOptions, RunResult, Session } from './host.ts';
import { sshFailure } from './ssh-failure.ts';

const timeoutDefaultMs = 60_000;
/** How long an ssh process may take to exit after its standard input is closed. */
const closeTimeoutMs = 3000;
/** The limit on a command's output. It is far above the size of any configuration file or journal excerpt. */
const outputBytesMax = 256 * 1024 * 1024;

/**
 * The options that every ssh command gets. All else, such as users, keys, jump hosts and the checking of host keys,
 * comes from the user's configuration.
 */
const settings = [
  // Never prompt, because several hosts would do so at once.
  'BatchMode=yes',
  'ConnectTimeout=15',
  'ServerAliveInterval=5',
  'ServerAliveCountMax=3',
  'LogLevel=ERROR',
  // Override what a user may have configured for interactive logins.
  'RequestTTY=no',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
];

export interface SshOptions {
  /** The environment in which `ssh` runs. Its PATH is also used to find `ssh`. @default process.env */
  readonly env?: NodeJS.ProcessEnv;
}

/** Reaches hosts with the system's `ssh`, over one connection each. */
export class Ssh {
  private readonly hosts = new Map<string, SshHost>();
  private readonly env: NodeJS.ProcessEnv;
  private sockets: string | undefined;

  constructor({ env = process.env }: SshOptions = {}) {
    this.env = env;
  }

  /** `destination` is an alias, `user@host` or `ssh://user@host:port`. The first command connects. */
  host(destination: string): SshHost {
    // Refuse shell syntax in the name, because ssh puts the name into a ProxyCommand without quoting it.
    if (!/^[\p{L}\p{N}_.:@%+=/[\]-]+$/u.test(destination) || /(^|[@/])-/.test(destination)) {
      throw fail(
        'InvalidArgument',
        `${JSON.stringify(destination)} is not a host's name.`,
        'Use a name, an address, user@host, ssh://user@host:port, or an alias from ~/.ssh/config.',
      );
    }
    const host = this.hosts.get(destination) ?? new SshHost(destination, [...settings, ...this.sharing()], this.env);
    this.hosts.set(destination, host);
    return host;
  }

  async close(): Promise<void> {
    await Promise.all([...this.hosts.values()].map((host) => host.close()));
    this.hosts.clear();
    if (this.sockets !== undefined) rmSync(this.sockets, { recursive: true, force: true });
    this.sockets = undefined;
  }

  /**
   * The options that let commands share one ssh connection, which Windows' ssh cannot do. An idle connection ends by
   * itself, in case this process is killed.
   */
  private sharing(): readonly string[] {
    if (process.platform === 'win32') return [];
    // TMPDIR may be too long for a socket's path.
    this.sockets ??= mkdtempSync('/tmp/kimberlite-ssh-');
    return ['ControlMaster=auto', 'ControlPersist=20', `ControlPath=${join(this.sockets, String(this.hosts.size))}`];
  }
}

export class SshHost implements Host {
  readonly name: string;
  private readonly flags: readonly string[];
  private readonly env: NodeJS.ProcessEnv;
  private readonly children = new Set<ChildProcessWithoutNullStreams>();
  private readonly tunnels: Server[] = [];
  private connecting: Promise<unknown> | undefined;

  constructor(name: string, options: readonly string[], env: NodeJS.ProcessEnv) {
    this.name = name;
    this.flags = options.flatMap((option) => ['-o', option]);
    this.env = env;
  }

  readonly run: Host['run'] = async (command, options = {}) => {
    const { timeoutMs = timeoutDefaultMs } = options;
    try {
      // Open the shared connection first. Commands that started together would otherwise each open their own.
      await (this.connecting ??= this.exchange(['true'], { timeoutMs }));
      // The host also ends the command, which would otherwise outlive its connection.
      const seconds = String(Math.ceil(timeoutMs / 1000) + 1);
      return await this.exchange(['timeout', '-k', '10', seconds, ...command], { ...options, timeoutMs });
    } catch (error) {
      this.connecting = undefined;
      throw error;
    }
  };

  readonly open: Host['open'] = (command, onLine): Session => {
    const { header, mark } = new Envelope(command);
    const child = this.start(['--', this.name, loginCommand]);
    let marks = 0;
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (line.endsWith(mark)) marks += 1;
      else if (marks === 1) onLine(line);
    });
    child.stderr.resume();
    child.stdin.write(header);
    return { send: (line) => void child.stdin.write(`${line}\n`), close: () => endSoon(child), ended: endOf(child) };
  };

  /** The name or address that the user's configuration gives this destination. It does not connect. */
  async hostname(): Promise<string> {
    const child = this.start(['-G', '--', this.name]);
    const output = { stdout: '', stderr: '' };
    for (const stream of streams) child[stream].on('data', (bytes) => (output[stream] += String(bytes)));
    endSoon(child, timeoutDefaultMs);
    await once(child, 'close').catch((error: Error) => Promise.reject(cannotRun(error)));
    const name = /^hostname (.+)$/m.exec(output.stdout)?.[1];
    if (name === undefined) throw sshFailure(this.name, null, output.stderr);
    return name;
  }

  /** Opens a tunnel through this host to `address` and `port`. Returns the tunnel's local port on 127.0.0.1. */
  async tunnel(address: string, port: number): Promise<number> {
    const server = createServer({ noDelay: true }, (socket) => {
      const child = this.start(['-W', `${isIPv6(address) ? `[${address}]` : address}:${port}`, '--', this.name]);
      child.stderr.resume();
      socket.on('error', () => {}).on('close', () => stop(child));
      socket.pipe(child.stdin);
      child.stdout.pipe(socket);
      void endOf(child).then(() => socket.destroySoon());
    });
    this.tunnels.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    for (const server of this.tunnels) server.close();
    for (const child of this.children) stop(child);
    const child = this.start(['-O', 'exit', '--', this.name]);
    endSoon(child);
    await endOf(child);
  }

  private start(args: readonly string[]): ChildProcessWithoutNullStreams {
    const child = spawn('ssh', [...this.flags, ...args], { env: this.env });
    this.children.add(child);
    void endOf(child).then(() => this.children.delete(child));
    // Ignore write errors. A command may exit without reading its input, and a lost connection shows in the command's
    // result.
    child.stdin.on('error', () => {});
    return child;
  }

  private exchange(command: readonly string[], { input = '', timeoutMs = 0 }: RunOptions): Promise<RunResult> {
    const envelope = new Envelope(command);
    const child = this.start(['--', this.name, loginCommand]);
    const output = { stdout: '', stderr: '' };
    const hasStarted = (): boolean => output.stdout.includes(envelope.mark);
    child.stdin.write(envelope.header);
    child.stdin.end(input);
    return new Promise((resolve, reject) => {
      const abort = (error: Error): void => {
        stop(child);
        reject(error);
      };
      const timer = setTimeout(() => {
        const within = `within ${timeoutMs / 1000} s`;
        if (!hasStarted()) return abort(sshFailure(this.name, null, `no answer ${within}`));
        abort(
          fail('HostTimeout', `A command on ${this.name} did not end ${within}.`, "Check the host's load and disks."),
        );
      }, timeoutMs);
      for (const stream of streams) {
        child[stream].setEncoding('utf8').on('data', (text: string) => {
          output[stream] += text;
          if (output[stream].length > outputBytesMax)
            abort(fail('HostCommandFailed', `A command on ${this.name} wrote more than ${outputBytesMax} bytes.`));
        });
      }
      child.on('error', (error) => abort(cannotRun(error)));
      child.on('close', (code) => {
        clearTimeout(timer);
        const result = envelope.resultOf(output.stdout, output.stderr);
        if (result !== undefined) resolve(result);
        else if (hasStarted()) reject(sshFailure(this.name, null, 'the connection was lost during a command'));
        else reject(sshFailure(this.name, code, output.stderr || output.stdout));
      });
    });
  }
}

const streams = ['stdout', 'stderr'] as const;

const cannotRun = ({ message }: Error): Error =>
  fail('HostRefused', `Cannot run ssh: ${message}.`, "Install OpenSSH's client, and put it on the PATH.");

const endOf = (child: ChildProcessWithoutNullStreams): Promise<void> =>
  new Promise((resolve) => child.on('error', () => resolve()).on('close', () => resolve()));

/**
 * Kills an ssh process and closes its pipes. Killing alone would leave them open, because the shared connection holds
 * them too.
 */
function stop(child: ChildProcessWithoutNullStreams): void {
  child.kill();
  for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
}

function endSoon(child: ChildProcessWithoutNullStreams, timeoutMs = closeTimeoutMs): void {
  child.stdin.end();
  setTimeout(() => stop(child), timeoutMs).unref();
}
