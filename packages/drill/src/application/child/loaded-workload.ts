import { relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Workload } from '@kimberlite/client/workload';
import type { LoadedModule } from '@kimberlite/node';
import type { Outline } from '../channel.ts';
import type { InvariantResult } from '../record.ts';
import { ChannelHistories } from './channel-history.ts';
import { connectTo, type Drill, type Reader, readPresent } from './context.ts';
import { Crowd } from './crowd.ts';
import { fault, threw, watched } from './faults.ts';
import { InvariantCheck } from './invariants.ts';
import { setUp } from './mocks.ts';
import { lineOf, shapeProblem } from './shape.ts';

const usersDefault = 8;
/** The pause between two rounds of checks is at least this long. */
const checkPauseMs = 250;
/**
 * The longest pause between checks. The pause grows with the time that the checks take, so that they do not become the
 * load.
 */
const checkPauseMsMax = 2000;

/** A module whose shape has been checked, and the phases of its drill. */
export class LoadedWorkload {
  private readonly drill: Drill;
  private readonly workload: Workload;
  private readonly placeOf: (key: string) => string;
  private running: { crowd: Crowd; reader: Reader; checks: InvariantCheck[] } | undefined;
  private checking: Promise<void> | undefined;
  private readonly ending = new AbortController();

  constructor(drill: Drill, path: string, { exports, texts }: LoadedModule) {
    const { file = path, source = '' } = texts.get(path) ?? {};
    this.drill = drill;
    this.placeOf = (key) => `${relative('', file)}:${lineOf(source, key)}`;
    const found = shapeProblem(exports['default']);
    if (found !== null) fault(`${found.problem} (${this.placeOf(found.key)})`);
    this.workload = exports['default'] as Workload;
  }

  outline(): Outline {
    return {
      users: this.workload.users ?? usersDefault,
      stepPlace: this.placeOf('step'),
      invariants: this.newChecks().map(({ result }) => result),
    };
  }

  setUp(isScratch: boolean): Promise<Readonly<Record<string, string>>> {
    const [what, place] = ["the workload's setup", this.placeOf('setup')];
    return watched({ what, place, hangMs: this.drill.hangMs }, () => setUp(this.workload, isScratch, place)).catch(
      (error) => threw(what, error, place),
    );
  }

  async startUsers(count: number, seed: number): Promise<void> {
    const { drill, workload } = this;
    const authPath = (workload.authPath ?? '/api/auth').replace(/\/$/, '');
    const [reader, checks] = [await connectTo(drill, 'adminToken'), this.newChecks()];
    const [stepPlace, histories] = [this.placeOf('step'), new ChannelHistories(reader)];
    const crowd = new Crowd(workload, { drill, seed, authPath, stepPlace, histories, known: new Set() }, count);
    this.running = { crowd, reader, checks };
    await crowd.start(this.placeOf('start'));
    for (const check of checks.filter(holdsAlways)) await check.insist(reader);
  }

  run(): void {
    this.started().crowd.run();
    this.checking = this.keepChecking();
  }

  stopUsers(): Promise<void> {
    return this.started().crowd.stop();
  }

  async checkEnd(): Promise<void> {
    const { crowd, reader, checks } = this.started();
    this.ending.abort();
    await this.checking;
    for (const check of checks) await check.insist(reader);
    await crowd.checkLiveQueries();
    await crowd.checkChannelEnds(async () => (await readPresent(reader)).position);
    await reportRejections();
  }

  async checkOnce(): Promise<InvariantResult[]> {
    const [reader, checks] = [await connectTo(this.drill, 'adminToken'), this.newChecks()];
    try {
      for (const check of checks.filter(holdsAlways)) await check.insist(reader);
      await reportRejections();
      return checks.map(({ result }) => result);
    } finally {
      await reader.client.close();
    }
  }

  private started(): NonNullable<LoadedWorkload['running']> {
    if (this.running === undefined) throw new Error('the users have not started');
    return this.running;
  }

  private newChecks(): InvariantCheck[] {
    const checksOf = (invariants: Workload['invariants'], isFinal: boolean): InvariantCheck[] =>
      Object.entries(invariants).map(
        ([name, invariant]) => new InvariantCheck(this.drill, invariant, { name, isFinal, place: this.placeOf(name) }),
      );
    return [...checksOf(this.workload.invariants, false), ...checksOf(this.workload.finalInvariants ?? {}, true)];
  }

  private async keepChecking(): Promise<void> {
    const [{ crowd, reader, checks }, { signal }] = [this.started(), this.ending];
    while (!signal.aborted) {
      const startedAt = performance.now();
      // Ignore errors, because the cluster may not answer during a fault.
      for (const check of checks.filter(holdsAlways)) await check.check(reader).catch(() => {});
      await crowd.checkChannels();
      const pauseMs = Math.min(checkPauseMsMax, checkPauseMs + 2 * (performance.now() - startedAt));
      await sleep(pauseMs, undefined, { signal }).catch(() => {});
    }
  }
}

const holdsAlways = ({ result }: InvariantCheck): boolean => !result.isFinal;

/**
 * Yields so that Node reports unhandled rejections. Node first runs all pending promise callbacks, so without this
 * pause the drill would get its reply before the error.
 */
const reportRejections = (): Promise<void> => sleep(1);
