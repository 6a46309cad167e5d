// `kimberlite cluster restart`. It uses the lock and the procedures of `up`, but applies no edit of cluster.yaml.
import { CliFailure, fail, pollUntil, reportOf } from '@kimberlite/tooling';
import { layout } from '../hosts/index.ts';
import { MemberChanges } from './changes.ts';
import { chosenHosts } from './chosen-hosts.ts';
import { type HostUpkeep, sshUpkeep } from './host-upkeep.ts';
import type { MemberState, Observation } from './model.ts';
import { inRollingOrder, isInGroup } from './plan.ts';
import type { Ports } from './ports.ts';
import { mayStop, rowOf, troubleOf } from './quorum.ts';
import { openManaged } from './managed-directory.ts';
import { type Session, type SessionOptions, withSession } from './session.ts';
import { sshPorts } from './ssh-ports.ts';

export interface RestartOptions extends Pick<SessionOptions, 'env' | 'messages' | 'ports'> {
  /** The cluster's directory. */
  readonly directory: string;
  /** @default all */
  readonly hosts?: readonly string[] | undefined;
  /** A shell command that runs on each host first, as root, while its node still serves. */
  readonly command?: string | undefined;
  readonly reboots?: boolean;
  readonly dryRun?: boolean;
  /** Asks the operator whether to go ahead, after the plan has been shown. */
  readonly confirm: () => Promise<boolean>;
  readonly upkeep?: HostUpkeep;
}

export interface RestartResult {
  readonly outcome: 'planned' | 'changed';
  /** The titles of the steps that ran, or that would run. */
  readonly steps: readonly string[];
  /** Why hosts are left out. */
  readonly remains: readonly string[];
}

/** How long a host may take to reboot. Bare metal can spend several minutes in its firmware. */
const rebootMsMax = 20 * 60_000;
/** How long a node may fail to start after a boot, as while its address or its volume has not arrived. */
const bootedMsMax = 120_000;
/** How long a node may take to load its functions. */
const loadMsMax = 200_000;
const pollMs = 1000;
const reportEveryMs = 30_000;

const failureOf = (work: Promise<unknown>): Promise<CliFailure | null> =>
  work.then(
    () => null,
    (error: unknown) => (error instanceof CliFailure ? error : Promise.reject(error)),
  );

/** The member as it runs, without the changes that `cluster up` would make. */
const asItRuns = (member: MemberState): MemberState => ({
  ...member,
  config: member.facts.config ?? member.config,
  node: { ...member.node, changed: [], pending: null },
});

/** The procedure for one host. */
class HostRestart {
  private readonly session: Session;
  private readonly options: RestartOptions;
  private readonly member: MemberState;
  private readonly ports: Ports;
  private readonly upkeep: HostUpkeep;
  private readonly changes: MemberChanges;

  constructor(session: Session, options: RestartOptions, member: MemberState) {
    this.session = session;
    this.options = options;
    this.member = member;
    this.ports = session.observer.ports;
    this.upkeep = options.upkeep ?? sshUpkeep;
    this.changes = new MemberChanges(this.ports, session.observation, member);
  }

  async run(): Promise<void> {
    const { member, upkeep, changes, options } = this;
    const control = this.ports.control(member.host);
    if (options.command !== undefined) {
      // The command itself may restart the node, as a package manager does after replacing a library.
      await changes.awaitStoppable();
      await upkeep.runCommand(member.host, options.command, (line) => options.messages.info(`    ${line}`));
    }
    await upkeep.prepareStart(this.session.observation, member);
    const hasArchiver = (await control.serviceFacts(layout.archiver.unit)).isEnabled;
    await changes.awaitStoppable();
    if (options.reboots === true) await this.reboot();
    else await control.service('restart', layout.node.unit).then(() => changes.start());
    await this.awaitFunctions();
    await control.settle(layout.node.unit);
    if (hasArchiver) await control.service(options.reboots === true ? 'start' : 'restart', layout.archiver.unit);
  }

  private async reboot(): Promise<void> {
    const { member, ports, upkeep } = this;
    await upkeep.reboot(member.host);
    await this.awaitBoot();
    await this.session.observer.lock.retake(ports.host(member.name));
    const failure = await pollUntil(
      () => failureOf(this.changes.start()),
      (each) => each?.report.code !== 'ServiceFailed',
      { timeoutMs: bootedMsMax, everyMs: 5 * pollMs, clock: ports },
    );
    if (failure !== null) throw failure;
  }

  private async awaitBoot(): Promise<void> {
    const { ports, upkeep, session } = this;
    const { name } = this.member;
    const startMs = ports.nowMs();
    for (let reportMs = startMs + reportEveryMs; ; await ports.pause(pollMs)) {
      session.observer.lock.assertHeld();
      // While a host shuts down or boots, sshd may also refuse the login.
      const answer = await upkeep.hasRebooted(ports.host(name)).catch((error: unknown) => reportOf(error).message);
      if (answer === true) return;
      const reason = answer === false ? 'It has not shut down.' : answer.split('\n')[0];
      if (ports.nowMs() >= startMs + rebootMsMax) {
        const problem = `${name} did not come back within ${rebootMsMax / 60_000} minutes. ${reason}`;
        throw fail('HostUnreachable', problem, "Look at the host's console.");
      }
      if (ports.nowMs() < reportMs) continue;
      session.messages.warn(`waiting: ${name} is rebooting`);
      reportMs = ports.nowMs() + reportEveryMs;
    }
  }

  /** A node can catch up although its application no longer loads, and the next host would then fail alike. */
  private async awaitFunctions(): Promise<void> {
    const { session, ports } = this;
    const { name, replica } = this.member;
    const { status } = session.observation;
    type Row = ReturnType<typeof rowOf>;
    const refusalOf = (row: Row): string | undefined =>
      row?.warnings?.find(({ code }) => code === 'release-load-failed')?.message;
    const before = rowOf(status, replica);
    const runsElsewhere = status?.replicas.some((row) => row.reachable && row.functionsHash !== undefined) === true;
    const wasOut = before === undefined || refusalOf(before) !== undefined;
    if (before?.functionsHash === undefined && !(wasOut && runsElsewhere)) return;
    const row = await pollUntil(
      async () => rowOf(await session.status(), replica),
      (each) => each?.functionsHash !== undefined || refusalOf(each) !== undefined,
      { timeoutMs: loadMsMax, everyMs: pollMs / 4, clock: ports },
    );
    if (row?.functionsHash !== undefined) return;
    const reason = refusalOf(row) ?? `they have not loaded within ${loadMsMax / 1000} s`;
    const fix = 'If the host has a new Node.js, reinstall its native packages, or go back to the former one.';
    throw fail('ServiceFailed', `The node on ${name} is up, but cannot run its functions: ${reason}`, fix);
  }
}

function titleOf({ status }: Observation, { name, replica }: MemberState, options: RestartOptions): string {
  const actions = [
    ...(options.command === undefined ? [] : ['run the command']),
    ...(status?.primary === replica ? ['hand over'] : []),
  ];
  const last = options.reboots === true ? 'reboot the host' : 'restart the node';
  return `${name}: ${actions.length === 0 ? last : `${actions.join(', ')}, and ${last}`}`;
}

/** Divides the chosen hosts into those that can be restarted, and reasons for the others. */
function choose(observation: Observation, options: RestartOptions): { due: MemberState[]; remains: string[] } {
  const { spec, reached, members, newcomers, departed } = observation;
  const chosen = { due: [] as MemberState[], remains: [] as string[] };
  for (const { ssh } of chosenHosts(spec, options.hosts)) {
    const member = reached.find(({ name }) => name === ssh);
    const problem = [...members, ...newcomers].find(({ name }) => name === ssh)?.problem?.split('\n')[0];
    if (member !== undefined && isInGroup(observation, member)) chosen.due.push(asItRuns(member));
    else chosen.remains.push(problem ?? `${ssh} has no node of this cluster; see \`kimberlite cluster up\`.`);
  }
  for (const { address } of options.hosts === undefined ? departed : [])
    chosen.remains.push(`${address} has a node, but cluster.yaml no longer lists it.`);
  return chosen;
}

/** Says in advance which nodes could not stop now. A run decides again just before each stop. */
function risksOf({ status }: Observation, due: readonly MemberState[]): readonly string[] {
  // The restart of a troubled node comes first, and may restore the margin for the others.
  if (status !== null && due.some(({ replica }) => troubleOf(status, replica) !== null)) return [];
  const needed = due.filter(({ node, replica }) => node.isActive && !mayStop(status, replica));
  return needed.map(({ name }) => `Stopping ${name} would now cost the quorum; see \`kimberlite status\`.`);
}

/** Adds to an error which hosts are done, and how to go on. */
function stoppedAt(error: unknown, done: readonly string[], left: readonly MemberState[]): unknown {
  if (!(error instanceof CliFailure)) return error;
  const hosts = left.map(({ name }) => name);
  const next =
    done.length === 0
      ? 'No host is done yet.'
      : `Done: ${done.join(', ')}. To leave ${done.length === 1 ? 'it' : 'them'} out next time, pass --hosts ${hosts.join(',')}.`;
  return new CliFailure({ ...error.report, done, left: hosts }, next);
}

async function restartInTurn(session: Session, options: RestartOptions, due: MemberState[]): Promise<string[]> {
  const [steps, done] = [[], []] as [string[], string[]];
  for (let left = due; ;) {
    // Choose each host by a fresh status, because the primary may have changed.
    session.observation = { ...session.observation, status: await session.status() };
    const [member, ...rest] = inRollingOrder(session.observation, left);
    if (member === undefined) return steps;
    steps.push(titleOf(session.observation, member, options));
    session.messages.info(`[${steps.length}] ${steps.at(-1)}`);
    await new HostRestart(session, options, member).run().catch((error: unknown) => {
      throw stoppedAt(error, done, [member, ...rest]);
    });
    done.push(member.name);
    left = rest;
  }
}

async function restart(session: Session, options: RestartOptions): Promise<RestartResult> {
  const { observation, messages } = session;
  if (observation.isNew)
    throw fail('CreationUnfinished', 'This cluster has not started yet.', 'Run `kimberlite cluster up` first.');
  const { due, remains } = choose(observation, options);
  const planned = inRollingOrder(observation, due).map((member) => titleOf(observation, member, options));
  const obstacles = [...remains, ...risksOf(observation, due)];
  messages.info(`Plan for the cluster in ${observation.directory.path}:`);
  for (const title of planned) messages.info(`  ${title}`);
  if (obstacles.length > 0) messages.info('Not possible now:');
  for (const text of obstacles) messages.info(`  ${text}`);
  if (options.dryRun === true) return { outcome: 'planned', steps: planned, remains: obstacles };
  if (due.length > 0 && !(await options.confirm())) throw fail('Declined', 'Nothing was changed.');
  const steps = await restartInTurn(session, options, due);
  if (remains.length === 0) return { outcome: 'changed', steps, remains };
  const message = [
    `${steps.length > 0 ? 'The other hosts are done' : 'Nothing was changed'}. This remains:`,
    ...remains,
  ];
  const fix = 'Repair that, and run the command again with --hosts.';
  throw new CliFailure({ code: 'ChangesRemain', message: message.join('\n'), steps, remains }, fix);
}

/** Restarts the nodes or reboots their hosts, one at a time and only while writes can go on. */
export async function clusterRestart(options: RestartOptions): Promise<RestartResult> {
  const { env, messages } = options;
  const { directory, spec } = openManaged(options.directory);
  // Refuse a mistyped name before any host is locked.
  chosenHosts(spec, options.hosts);
  // Choose no build, because cluster.yaml may name one that is not installed yet.
  const ports: Ports = { ...(options.ports ?? sshPorts(directory, env)), build: async () => ({ id: '', version: '' }) };
  const sessionOptions = { directory, env, messages, ports, features: [], purpose: 'cluster restart' };
  return withSession(sessionOptions, (session) => restart(session, options));
}
