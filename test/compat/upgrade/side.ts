import type { KernelStateMachine } from '@kimberlite/adapter';
import { concatBytes, sha256Hasher } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { AppliedRequest } from '@kimberlite/vsr';
import type { Build } from '../release/build.ts';
import { unwrap } from '../release/frames.ts';
import { rootOf } from '../release/segments.ts';

/** The state machine of one build, with its state. */
export class Side {
  readonly machine: KernelStateMachine;
  state: KernelState;

  constructor(build: Build) {
    this.machine = build.load('wire/index').createKernelStateMachine();
    this.state = this.machine.initial();
  }

  /** Returns what replicas store or compare after the request. */
  apply(request: AppliedRequest) {
    const { state, reply, storedReply = reply } = this.machine.apply(this.state, request);
    this.state = state;
    return {
      reply,
      compared: {
        stored: sha256Hasher(storedReply),
        hash: this.machine.stateHash(state),
        bytes: this.machine.sizeBytes?.(state),
      },
    };
  }

  checkpoint(): Uint8Array {
    return concatBytes([...this.machine.encode(this.state)]);
  }

  /** From protocol version 4, checkpoints hold segments. It stores a copy, so that the state stays in memory. */
  root(): string {
    return rootOf(this.machine, this.decode(this.checkpoint()));
  }

  load(checkpoint: Uint8Array): void {
    this.state = this.decode(checkpoint);
  }

  private decode(checkpoint: Uint8Array): KernelState {
    const decoder = this.machine.decoder();
    unwrap(decoder.push(checkpoint));
    return unwrap(decoder.finish());
  }
}
