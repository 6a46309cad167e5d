import { relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApplicationStage } from './stage.ts';
import { lastWas, Ledger } from './ledger.ts';
import { type ApplicationOptions, type ApplicationRecord, WorkloadError } from './record.ts';
import { type LoadOptions, WorkloadProcess } from './workload-process.ts';

/** The drill waits for this many answers for each user, before, during and after a fault. */
const answersPerUser = 10;
/** How long to wait for `answersPerUser` answers before the drill continues with fewer. */
const answersMsMax = 3000;
/**
 * An application that answers no call for this long on a healthy cluster has not survived. It is twice a call's
 * timeout.
 */
const silenceMsMax = 60_000;

type Options = ApplicationOptions & Omit<LoadOptions, 'directory'>;

/** Runs an application's users and checks beside the drill's own load. */
export class ApplicationLoad {
  /** The variables that the module's `setup` has returned. */
  readonly env: Readonly<Record<string, string>>;
  /** The number of users. */
  readonly count: number;
  private readonly workload: WorkloadProcess;
  private readonly options: Options;
  private readonly ledger: Ledger;
  private stage: ApplicationStage | undefined;
  private opening: Promise<ApplicationStage> | undefined;
  private closing: Promise<void> | undefined;
  private idleError: string | null = null;

  private constructor(workload: WorkloadProcess, env: ApplicationLoad['env'], options: Options) {
    this.workload = workload;
    this.env = env;
    this.options = options;
    this.count = options.users ?? workload.outline.users;
    this.ledger = new Ledger(workload.outline);
  }

  /** Loads the module, and starts its mocks. */
  static async open(options: Options, isScratch: boolean): Promise<ApplicationLoad> {
    const workload = await WorkloadProcess.load(options.file, { ...options, directory: options.project.directory });
    try {
      return new ApplicationLoad(workload, await workload.ask('setUp', isScratch), options);
    } catch (error) {
      await workload.close();
      throw error;
    }
  }

  /** Whether further faults would only delay a failure. */
  get hasFailed(): boolean {
    return this.ledger.isViolated || this.workload.ended.aborted;
  }

  /** Starts the users, who act until `finish`. Resolves once their steps get answers. */
  async start(open: () => Promise<ApplicationStage>): Promise<void> {
    const { workload, ledger, options } = this;
    workload.ended.throwIfAborted();
    this.opening = open();
    this.stage = await this.opening;
    workload.attach(this.stage, (event) => ledger.add(event));
    await workload.ask('startUsers', this.count, options.seed);
    ledger.isStepping = true;
    await workload.ask('run');
    // Wait for longer than a step may hang, so that a hanging step is reported first, with its more precise message.
    await this.answers(
      options.hangMs === undefined ? silenceMsMax : 2 * options.hangMs,
      () => ledger.answered + ledger.failed,
    );
    workload.ended.throwIfAborted();
    if (ledger.answered === 0) throw new WorkloadError(ledger.whyIdle() ?? '');
  }

  /**
   * Lets the users act while a fault is in force. An error of the workload module is not thrown here, because the fault
   * must still be repaired.
   */
  async actDuringFault(): Promise<void> {
    await this.answers(answersMsMax);
  }

  /** Throws unless the application answers again. */
  async actAfterRepair(): Promise<void> {
    if ((await this.answers(silenceMsMax)) || this.hasFailed) return;
    throw new Error(
      `the application answered no call in the ${silenceMsMax / 1000} s after the repair${lastWas(this.ledger.lastUnsuccessful)}`,
    );
  }

  /** Whether any answer has arrived in time. */
  private async answers(timeoutMs: number, counted = (): number => this.ledger.answered): Promise<boolean> {
    const [before, startedAt] = [counted(), performance.now()];
    for (;;) {
      const more = counted() - before;
      const isLate = performance.now() - startedAt > (more > 0 ? answersMsMax : timeoutMs);
      if (more >= answersPerUser * this.count || isLate || this.workload.ended.aborted) return more > 0;
      await sleep(20);
    }
  }

  /** Stops the users, waits for due work, and runs the last checks. A fault of the module goes into the record. */
  async finish(): Promise<void> {
    try {
      await this.workload.ask('stopUsers');
      this.idleError = this.ledger.whyIdle();
      await this.stage?.settle();
      await this.workload.ask('checkEnd');
    } catch (error) {
      if (!(error instanceof WorkloadError)) throw error;
    }
  }

  /** Call it after `start`, and before `close`. */
  record(): ApplicationRecord {
    const { stage, count: users } = this;
    if (stage === undefined) throw new Error('the application has not started');
    const { file, project, seed } = this.options;
    const { ended } = this.workload;
    const moduleError = ended.aborted ? (ended.reason as Error).message : this.idleError;
    const [summary, work] = [this.ledger.summary(), stage.work()];
    // Ignore failed timers and actions if the workload's process has ended. Its mock servers ended with it, so the
    // application may not be at fault.
    const problems = [moduleError ?? [], summary.problems, ended.aborted ? [] : work.problems].flat();
    return {
      ...summary,
      file: relative(project.directory, file),
      release: stage.release,
      users,
      seed,
      work,
      moduleError,
      problems,
    };
  }

  /**
   * Ends the workload's process and closes the stage. If the stage is still opening, waits for it, so that its tenant
   * is not left behind.
   */
  close(): Promise<void> {
    this.closing ??= this.workload.close().then(() =>
      this.opening?.then(
        (stage) => stage.close(),
        () => {},
      ),
    );
    return this.closing;
  }
}
