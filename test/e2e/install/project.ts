import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestProcess } from '../../support/process.ts';

/** A user's directory, and the processes started in it. */
export class Project {
  readonly path: string;
  private readonly processes: TestProcess[] = [];

  constructor(path: string) {
    this.path = path;
    mkdirSync(path);
    this.write('package.json', '{ "private": true }');
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.path, file), text);
  }

  start(command: string, ...args: readonly string[]): TestProcess {
    return this.startIn(this.path, command, args);
  }

  private startIn(cwd: string, command: string, args: readonly string[]): TestProcess {
    const started = new TestProcess(command, args, { cwd });
    this.processes.push(started);
    return started;
  }

  /** Returns the command's standard output; throws unless it exits with 0. */
  run(command: string, ...args: readonly string[]): Promise<string> {
    return this.runIn(this.path, command, ...args);
  }

  async runIn(cwd: string, command: string, ...args: readonly string[]): Promise<string> {
    const started = this.startIn(cwd, command, args);
    const { code } = await started.ended;
    if (code !== 0) throw new Error(`${command} ${args.join(' ')} exited with ${code}\n${started.out}${started.err}`);
    return started.out;
  }

  async stop(): Promise<void> {
    await Promise.all(this.processes.map((started) => started.kill('SIGTERM')));
  }
}
