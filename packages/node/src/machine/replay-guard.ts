import { nextTermination } from '@kimberlite/app-runtime';
import type { HostOptions, Logger } from '@kimberlite/host';
import { MemoryDamage, Preview, ReplayMismatch } from '@kimberlite/vsr';
import type { DataDirectory } from '../storage/data-directory.ts';
import type { LoadedMachine } from './load-machine.ts';
import { readMachineMarker } from '../storage/machine-marker.ts';
import { checkReplay, explainMismatch } from './replay-check.ts';
import { readStateMarks, type RecordedMark } from './state-mark-file.ts';
import { StateRecorder } from './state-recorder.ts';

/**
 * Keeps a node from running an edited state machine that would give other results for ops that it has already
 * acknowledged. It records hashes of the state (marks), and compares them on replay.
 */
export class ReplayGuard {
  private readonly directory: DataDirectory;
  private readonly machine: LoadedMachine;
  private readonly logger: Logger;
  private readonly marks: readonly RecordedMark[];
  private recorder: StateRecorder<unknown> | undefined;

  constructor(directory: DataDirectory, machine: LoadedMachine, logger: Logger) {
    this.directory = directory;
    this.machine = machine;
    this.logger = logger;
    this.marks = readStateMarks(directory.path);
  }

  /** Makes the host compare its replay with the marks, and record new ones. */
  protect(options: HostOptions<unknown>): HostOptions<unknown> {
    const { directory, machine, marks, logger } = this;
    const preview = new Preview(options.stateMachine);
    const recorder = new StateRecorder({ directory: directory.path, code: machine.code, marks, preview, logger });
    this.recorder = recorder;
    return {
      ...options,
      stateMachine: { ...options.stateMachine, apply: preview.apply },
      stateMarks: marks,
      afterEvents: (replica) => {
        options.afterEvents?.(replica);
        recorder.check(replica);
      },
    };
  }

  /**
   * Replays the log and compares it with the recorded hashes. Call it before the host starts. On a mismatch it rejects
   * with a `StartError`, having written nothing.
   */
  async check(): Promise<void> {
    const { directory, machine, marks, logger } = this;
    // Skip the replay if the data belongs to another machine, because the host refuses that anyway.
    if (readMachineMarker(directory.path) !== machine.machine.name) return;
    const checked = checkReplay({ directory: directory.path, disk: directory.disk, machine, marks, logger });
    // Stop waiting if the watchdog terminates an application callback, which may have discarded the check's microtasks.
    // That is safe: the check only reads, and the host compares the marks again.
    await Promise.race([checked, nextTermination()]);
  }

  /** Call it when the replica fails. Returns the error to report. */
  failed(error: Error): Error {
    if (error instanceof MemoryDamage) this.recorder?.discard();
    this.recorder?.abandon();
    if (!(error instanceof ReplayMismatch)) return error;
    return new Error(explainMismatch(error, this.marks, this.machine, this.directory.path));
  }

  async close(): Promise<void> {
    await this.recorder?.close();
  }
}
