import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { onTestFailed } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { type CliOptions, type CliResult, cli } from '../../support/cli.ts';
import { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { type Acme, type AcmeOptions, startPebble } from './acme.ts';
import { type Bucket, startBucket } from './bucket.ts';
import { type HostOptions, TestHost } from './host.ts';

/** The test's own address, for servers that the hosts must reach. */
export const workstation = '10.77.0.1';
export const domain = 'app.example';

const records = '/run/lab/records';
const firstHostNumber = 10;
const dnsFlags = `--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --log-facility=- --addn-hosts=${records}`;

/** Test hosts and the services around them. A workstation has one lab at a time. */
export class Lab {
  /** Where `kimberlite` runs. */
  directory: string;
  /** The variables of `kimberlite`. `startBucket` adds its own. */
  readonly env: Record<string, string> = {};
  /** The script that `kimberlite` runs. Default: the checkout's. */
  bin: string | undefined;
  private readonly byName = new Map<string, TestHost>();
  private readonly stops: (() => Promise<unknown>)[] = [];
  private readonly files: string;
  private domainHosts: readonly string[] = [];
  private dns: TestProcess | null = null;

  constructor() {
    if (process.env['LAB_CGROUP'] === undefined)
      throw new Error('a lab needs the workstation; use `npm run test:hosts`');
    this.files = mkdtempSync('/run/lab/tmp/operator-');
    this.directory = this.files;
  }

  /** Boots db-0, db-1 and so on, and points the domain at them. */
  async start(count = 3, options: HostOptions = {}): Promise<void> {
    this.domainHosts = Array.from({ length: count }, (_, index) => `db-${index}`);
    await this.publish();
    for (const name of this.domainHosts) await this.add(name, options);
  }

  /** The hosts that are on. */
  get hosts(): TestHost[] {
    return [...this.byName.values()].filter((host) => host.isOn);
  }

  host(name: string): TestHost {
    const host = this.byName.get(name);
    if (host === undefined) throw new Error(`the lab has no host ${name}`);
    return host;
  }

  /** Boots an empty host. With the name of a destroyed host, it gets that host's address. */
  async add(name: string, options: HostOptions = {}): Promise<TestHost> {
    if (this.byName.get(name)?.isOn) throw new Error(`${name} is on; destroy it first`);
    const host = new TestHost(name, firstHostNumber + [...this.byName.keys(), name].indexOf(name), options);
    this.byName.set(name, host);
    this.stops.push(() => host.destroy());
    await this.publish();
    await host.create();
    return host;
  }

  /** Replaces the domain's records. */
  async pointDomainAt(...names: readonly string[]): Promise<void> {
    this.domainHosts = names;
    await this.publish();
  }

  private async publish(): Promise<void> {
    const lines = [...this.byName.values()].map(
      ({ name, address }) => `${address} ${name} ${this.domainHosts.includes(name) ? domain : ''}\n`,
    );
    writeFileSync(records, `${workstation} workstation acme.test\n${lines.join('')}`);
    const seen = this.dns?.err.length ?? 0;
    this.dns?.child.kill('SIGHUP');
    this.dns ??= new TestProcess('dnsmasq', dnsFlags.split(' '));
    await until('the DNS server has read its records', () => this.dns?.err.includes(`read ${records}`, seen) === true);
  }

  async startAcme(options: AcmeOptions = {}): Promise<Acme> {
    const acme = await startPebble(options, (name) =>
      (name === domain ? this.domainHosts : [name]).flatMap((host) => this.byName.get(host)?.address ?? []),
    );
    this.stops.push(() => acme.server.kill());
    return acme;
  }

  async startBucket(): Promise<Bucket> {
    const starting = startBucket();
    this.stops.push(() =>
      starting.then(
        ({ stop }) => stop(),
        () => {},
      ),
    );
    Object.assign(this.env, (await starting).env);
    return starting;
  }

  /** Runs the CLI in `directory`. */
  cli = (args: readonly string[], options: CliOptions = {}): Promise<CliResult> =>
    cli(args, { cwd: this.directory, bin: this.bin, ...options, env: { ...this.env, ...options.env } });

  /** As `cli`, but returns the standard output, and throws unless the command exits with 0. */
  async kimberlite(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await this.cli(args);
    if (code !== 0) throw new Error(`kimberlite ${args.join(' ')} exited with ${code}\n${out}${err}`);
    return out;
  }

  /** The end of each running host's journal. */
  async journals(lines = 30): Promise<string> {
    const read = async (host: TestHost) => `--- ${host.name}\n${await host.journal(undefined, lines)}`;
    return (await Promise.all(this.hosts.map((host) => read(host).catch(String)))).join('\n');
  }

  async stop(): Promise<void> {
    await Promise.all(this.stops.splice(0).map((stop) => stop()));
    await this.dns?.kill();
    rmSync(this.files, { recursive: true, force: true });
  }
}

/** Starts a lab that ends with the calling test, and prints the journals if the test fails. */
export async function labForTest(count?: number, options?: HostOptions): Promise<Lab> {
  const lab = new Lab();
  let journals = '';
  cleanUp(async () => {
    journals = await lab.journals();
    await lab.stop();
  });
  onTestFailed(() => console.error(journals));
  await lab.start(count, options);
  return lab;
}
