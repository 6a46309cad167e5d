import { escapeControls } from '@kimberlite/base';
import { isLoopback } from '@kimberlite/node';
import { CliFailure, fail } from '@kimberlite/tooling';
import { specName } from '../cluster/spec.ts';
import type { DirectoryLogin, LoginOptions } from '../directory/directory-login.ts';
import { shellWord } from '../directory/shell-lines.ts';
import type { Messages } from '../messages.ts';
import { pause } from '../operate.ts';
import { type Member, nameOf, surveyMembers } from './members.ts';
import type { Copy, Rotation, Step } from './rotation.ts';

export interface StepOptions extends Pick<LoginOptions, 'tokenFile'> {
  /** How long to wait, in seconds. */
  readonly wait?: number;
  readonly dryRun?: boolean;
  readonly cutOff?: boolean;
}

export interface StepResult {
  /** The last step whose files are written. */
  readonly step: Step | 0;
  readonly files: readonly string[];
  readonly copies: readonly Copy[];
  readonly todo: readonly string[];
  readonly isLoaded: boolean;
  readonly isComplete: boolean;
  readonly dryRun?: true;
  /** Where the replaced files are, once the rotation is complete. */
  readonly retired?: string;
}

type Outcome = Pick<StepResult, 'step' | 'isLoaded'> & Partial<StepResult>;

const resultOf = (outcome: Outcome): StepResult => ({ files: [], copies: [], todo: [], isComplete: false, ...outcome });

/** A node rereads its files every second, so a check right after a copy allows for this much. */
const reloadMs = 3000;
const pollMs = 400;
/**
 * The interval between checks while the operator copies files. It is long, because every node logs each check as an
 * admin action.
 */
const slowPollMs = 2000;
const following = { 0: 1, 1: 2, 2: 3 } as const;

/** How far the rotation is, and what keeps it from going on. */
interface Check {
  readonly written: Step | 0;
  readonly members: readonly Member[];
  /** A sentence for each member that did not report, or that lacks a file. */
  readonly problems: readonly string[];
  readonly objections: readonly string[];
  /** Whether a node that is about to reload could clear the problems. */
  readonly mayClear: boolean;
}

const destination = ({ host, path }: Copy): string => shellWord(`${host}:${path}`);

/** One run of `kimberlite rotate`: checks every member, then writes the files of the next step. */
export class NextStep {
  private readonly messages: Messages;
  private readonly rotation: Rotation;
  private readonly login: DirectoryLogin;
  private readonly options: StepOptions;

  constructor(messages: Messages, rotation: Rotation, login: DirectoryLogin, options: StepOptions) {
    this.messages = messages;
    this.rotation = rotation;
    this.login = login;
    this.options = options;
  }

  async run(): Promise<StepResult> {
    const { rotation, options } = this;
    const { written, members, objections } = await this.checkWritten();
    if (members.length > 0) {
      const state = written === 0 ? 'answer' : `have loaded the files of step ${written}`;
      this.say(`All ${members.length} members ${state}.`);
    }
    for (const objection of objections) this.messages.warn(`warning: ${objection}`);
    if (options.dryRun === true) {
      this.say(
        written === 3 ? 'The next run ends the rotation.' : `The next run writes step ${following[written]} of 3.`,
      );
      return resultOf({ step: written, isLoaded: true, dryRun: true });
    }
    if (written === 3) return this.finish({ step: 3 });
    const step = following[written];
    const files = await rotation.write(step, members);
    const copies = rotation.copies(step, members);
    this.instruct(step, copies, members);
    const result = { step, files, copies, todo: rotation.credential.texts[step].todo };
    const again = `\`kimberlite rotate ${rotation.credential.kind}\``;
    if (options.wait === undefined) {
      this.say(`Then run ${again} again${step === 3 ? ', which checks every node and ends the rotation' : ''}.`);
      return resultOf({ ...result, isLoaded: false });
    }
    await this.awaitLoaded(step, options.wait);
    if (step === 3) return this.finish(result);
    this.say(`Every node has loaded the files of step ${step}. When the clients are ready too, run ${again} again.`);
    return resultOf({ ...result, isLoaded: true });
  }

  private async check(): Promise<Check> {
    const { rotation } = this;
    const { members, problems, isLockedOut } = await surveyMembers(this.login);
    const written = rotation.written(members);
    // Allow step 1 even if the nodes accept no token. A new signing key is the only way back in, and that step
    // withdraws no trust.
    if (
      isLockedOut &&
      written < 2 &&
      rotation.credential.kind === 'signing-key' &&
      this.options.tokenFile === undefined
    ) {
      if (written === 0)
        this.messages.warn('warning: the nodes accept no key or token in this directory, so they were not checked.');
      const uncopied = `No node accepts the new key. Copy ${rotation.credential.bundleName} to every node.`;
      return { written, members, problems: written === 0 ? [] : [uncopied], objections: [], mayClear: true };
    }
    const copies = rotation.copies(written, members);
    const missing = copies.map(
      (copy) => `${nameOf(copy)} has not loaded ${copy.file}. ${this.upAdvice() ?? `Copy it to ${destination(copy)}.`}`,
    );
    return {
      written,
      members,
      problems: [...problems, ...rotation.faults(members), ...missing],
      objections: written === 2 ? rotation.credential.objections(rotation, members) : [],
      mayClear: problems.length === 0,
    };
  }

  /** Rejects unless the next step is safe. */
  private async checkWritten(): Promise<Check> {
    const { wait, cutOff = false } = this.options;
    const untilMs = performance.now() + reloadMs;
    for (;;) {
      const check = await this.check();
      const { written, problems, objections, mayClear } = check;
      if (problems.length === 0 && (objections.length === 0 || cutOff)) return check;
      if (written === 3 && wait !== undefined) return this.awaitLoaded(written, wait);
      if (!mayClear || performance.now() >= untilMs) throw problems.length > 0 ? notReady(check) : inUse(objections);
      await pause(pollMs);
    }
  }

  private async awaitLoaded(step: Step, seconds: number): Promise<Check> {
    const startMs = performance.now();
    const untilMs = startMs + seconds * 1000;
    const said = new Set<string>();
    for (;;) {
      const check = await this.check();
      if (check.problems.length === 0) {
        if (check.written === step) return check;
        throw fail('NodesNotReady', `The files of step ${step} changed during the wait.`, 'Run the command again.');
      }
      if (performance.now() >= untilMs)
        throw notReady(check, `The files of step ${check.written} are written, but not loaded after ${seconds} s:`);
      // Report no problems during the first `reloadMs`, because a node that already has its files may take that long to
      // load them.
      const isEarly = performance.now() - startMs < reloadMs;
      for (const problem of isEarly ? [] : check.problems) {
        if (!said.has(problem)) this.messages.warn(`waiting: ${problem}`);
        said.add(problem);
      }
      await pause(isEarly ? pollMs : slowPollMs);
    }
  }

  /** The advice to distribute the files with `cluster up`. Undefined unless that command manages the hosts. */
  private upAdvice(): string | undefined {
    const { directory } = this.rotation;
    const command = `kimberlite cluster up --cluster ${shellWord(directory.path)}`;
    return directory.has(specName) ? `Run \`${command}\`, which gives the hosts their files.` : undefined;
  }

  private instruct(step: Step, copies: readonly Copy[], members: readonly Member[]): void {
    const { credential, directory } = this.rotation;
    const { done, todo } = credential.texts[step];
    this.say(`Step ${step} of 3: ${done}`, '');
    const remote = copies.filter(({ host, file, path }) => !isLoopback(host) || path !== directory.file(file));
    const width = Math.max(...remote.map(({ file }) => file.length));
    const advice = this.upAdvice();
    if (advice !== undefined) this.say(advice);
    else if (remote.length > 0) {
      this.say(`Copy these files from ${directory.path}. The nodes load them without a restart.`);
      this.say(...remote.map((copy) => `  ${copy.file.padEnd(width)}  to  ${destination(copy)}`));
    } else if (copies.length > 0)
      this.say('The nodes read their files from this directory, and load them by themselves.');
    else if (members.length === 0) this.say(`Copy ${credential.bundleName} over that file on every node.`);
    this.say(...todo, '');
  }

  private finish(result: Omit<Outcome, 'isLoaded'>): StepResult {
    const retired = this.rotation.finish();
    this.say(`The rotation is complete: no node trusts the old ${this.rotation.credential.noun}.`);
    this.say(`The replaced files are in ${retired}. You may delete them.`);
    return resultOf({ ...result, isLoaded: true, isComplete: true, retired });
  }

  private say(...lines: readonly string[]): void {
    for (const text of lines) this.messages.info(text);
  }
}

const listed = (heading: string, problems: readonly string[]): string =>
  [heading, ...problems.map(escapeControls)].join('\n');

function notReady({ written, problems }: Check, heading?: string): Error {
  const refusal = written === 3 ? 'The rotation cannot end yet:' : `Step ${following[written]} of 3 cannot start yet:`;
  const message = listed(heading ?? refusal, problems);
  return new CliFailure(
    { code: 'NodesNotReady', message, step: written, problems },
    'Correct that, and run the command again.',
  );
}

const inUse = (problems: readonly string[]): Error =>
  new CliFailure(
    { code: 'OldKeyInUse', message: listed('Step 3 of 3 would cut off clients:', problems), step: 2, problems },
    'Connect them with new tokens, or pass --cut-off. A client that rereads its token then reconnects by itself.',
  );
