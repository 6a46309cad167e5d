import { createKernelStateMachine } from '@kimberlite/adapter';
import {
  assert,
  type Checksum,
  decodeLinks,
  type Hasher,
  type SegmentSource,
  type SegmentSteps,
} from '@kimberlite/base';
import type { Effect, KernelState } from '@kimberlite/kernel';
import type { StateMachine } from '@kimberlite/vsr';

/** A cache size that holds any simulated state. */
const ampleCacheBytes = 2 ** 26;

function finish<Result>(steps: Iterator<unknown, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Every segment that any replica has produced. It lets the simulator read states without the replicas' disks. */
export class SegmentArchive implements SegmentSource {
  private readonly hasher: Hasher;
  private readonly segments = new Map<Checksum, Uint8Array>();
  private readonly closures = new Map<Checksum, ReadonlySet<Checksum>>();

  constructor(hasher: Hasher) {
    this.hasher = hasher;
  }

  get isEmpty(): boolean {
    return this.segments.size === 0;
  }

  has(name: Checksum): boolean {
    return this.segments.has(name);
  }

  read(name: Checksum): Uint8Array {
    const bytes = this.segments.get(name);
    assert(bytes !== undefined, () => `some replica has produced segment ${name}`);
    return bytes;
  }

  /** The root and every segment below it. */
  namesUnder(root: Checksum): ReadonlySet<Checksum> {
    const known = this.closures.get(root);
    if (known !== undefined) return known;
    const names = new Set([root]);
    for (const name of names) {
      const links = decodeLinks(this.read(name));
      assert(links !== null, 'a segment starts with its links');
      for (const linked of [...links.branches, ...links.leaves]) names.add(linked);
    }
    this.closures.set(root, names);
    return names;
  }

  /** Opens a stored state with a cache of its own. */
  open(root: Checksum): KernelState {
    const states = createKernelStateMachine().segmented?.({
      source: this,
      hasher: this.hasher,
      cacheBytes: ampleCacheBytes,
    });
    const opened = states && finish(states.open(root));
    assert(opened?.ok === true, 'a state that a replica has opened is valid');
    return opened.value;
  }

  /**
   * Wraps a replica's state machine to archive the segments that it stores. While `isRunning` is false, the simulator
   * and not the replica is reading the state, so segments come from the archive instead of the disk.
   */
  watch(machine: StateMachine<KernelState, Effect>, isRunning: () => boolean): StateMachine<KernelState, Effect> {
    const { segmented } = machine;
    if (segmented === undefined) return machine;
    return {
      ...machine,
      segmented: (options) => {
        const source: SegmentSource = {
          read: (name) => (isRunning() ? options.source : this).read(name),
          readAhead: (name) => isRunning() && options.source.readAhead?.(name),
        };
        const states = segmented({ ...options, source });
        const store = states.store.bind(states);
        states.store = (state) => this.record(store(state));
        return states;
      },
    };
  }

  private *record<Result>(steps: SegmentSteps<Result>): SegmentSteps<Result> {
    try {
      for (;;) {
        const { done, value } = steps.next();
        if (done === true) return value;
        if (value !== null && !this.has(value.name)) this.segments.set(value.name, Uint8Array.from(value.bytes));
        yield value;
      }
    } finally {
      // Close the inner generator if this one is closed early, as `yield*` would.
      steps.return(undefined as never);
    }
  }
}
