import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';
import type { Codec } from '@kimberlite/wire';
import type { Execution, Failure } from '../checkers/checker.ts';
import type { Call } from '../clients/history.ts';
import type { WatchableDisk } from '../checkers/superblocks.ts';
import type { Power } from '../environment/machine.ts';
import type { FaultAction } from '../nemesis/action.ts';

/**
 * Observes a run without affecting it. An observer must not draw random numbers or schedule events, so that the trace
 * hash is the same with and without it.
 */
export interface RunObserver {
  /** Called once, before the first event. */
  readonly watch: (watched: { readonly codec: Codec; readonly nowUs: () => number }) => void;
  readonly peerSent: (from: number, to: number, frame: Uint8Array) => void;
  readonly peerReceived: (from: number, to: number, frame: Uint8Array) => void;
  readonly requestSent: (client: number, replica: number, frame: Uint8Array) => void;
  readonly requestReceived: (client: number, replica: number, frame: Uint8Array) => void;
  readonly replySent: (replica: number, client: number, frame: Uint8Array) => void;
  readonly replyReceived: (replica: number, client: number, frame: Uint8Array) => void;
  readonly connection: (
    client: number,
    replica: number,
    connection: number,
    what: 'dialled' | 'opened' | 'refused' | 'closed',
  ) => void;
  /** Wraps a disk. The wrapper must forward every call and every completion unchanged. */
  readonly watchDisk: (replica: number, disk: WatchableDisk) => WatchableDisk;
  readonly timerFired: (replica: number, timer: string) => void;
  readonly powered: (replica: number, power: Power | 'opened') => void;
  /** Called after every input that a replica handles. */
  readonly turned: (replica: number, state: Replica<KernelState>) => void;
  readonly executed: (execution: Execution) => void;
  readonly called: (call: Call) => void;
  readonly returned: (call: Call) => void;
  readonly fault: (action: FaultAction) => void;
  readonly noted: (kind: string, text: string) => void;
  readonly failed: (failure: Failure) => void;
}
