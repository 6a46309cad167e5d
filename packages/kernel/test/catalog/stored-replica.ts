import { createHash } from 'node:crypto';
import {
  type Checksum,
  decodeLinks,
  type Hasher,
  type Result,
  type SegmentSource,
  SegmentUnavailable,
} from '@kimberlite/base';
import type { StoredKernelState } from '../../src/checkpoint/catalog/state-store.ts';
import {
  Auditor,
  type AuditStep,
  initialState,
  type KernelState,
  openState,
  PageCache,
  StateStore,
  verifyState,
} from '../../src/index.ts';

export const hasher: Hasher = (bytes) => createHash('sha256').update(bytes).digest('hex').slice(0, 32) as Checksum;

export function drain<T, R>(steps: Iterator<T, R>, each?: (value: T) => void): R {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    each?.(step.value);
  }
}

export function valueOf<T>(result: Result<T, string>): T {
  if (!result.ok) throw new Error(result.error);
  return result.value;
}

export function audit(state: KernelState): AuditStep {
  const auditor = new Auditor();
  let step = auditor.next(state);
  while (step.type === 'more') step = auditor.next(state);
  return step;
}

/** A state with its cache and segments. It keeps only the segments of the checkpoint that it adopted last. */
export class StoredReplica implements SegmentSource {
  state: KernelState;
  readonly segments = new Map<Checksum, Uint8Array>();
  reads: Checksum[] = [];
  announced: Checksum[] = [];
  /** The segments that the latest checkpoint yielded. */
  written: Checksum[] = [];
  /** Reads that succeed before one fails. */
  readsLeft = Number.POSITIVE_INFINITY;
  readonly cache: PageCache;
  private readonly store: StateStore;
  private lent = new Uint8Array(0);

  constructor(state = initialState(), cacheBytes = 0) {
    this.state = state;
    this.cache = new PageCache({ source: this, hasher, cacheBytes });
    this.store = new StateStore(this.cache);
  }

  read(name: Checksum): Uint8Array {
    const bytes = this.segments.get(name);
    if (bytes === undefined) throw new SegmentUnavailable(name, 'lost');
    if (this.readsLeft-- === 0) throw new SegmentUnavailable(name, 'slow');
    this.reads.push(name);
    this.lent.fill(0xee);
    this.lent = bytes.slice();
    return this.lent;
  }

  readAhead(name: Checksum): void {
    this.announced.push(name);
  }

  write(state = this.state): StoredKernelState {
    this.written = [];
    return drain(this.store.store(state), (segment) => {
      if (segment !== null) {
        this.segments.set(segment.name, segment.bytes.slice());
        this.written.push(segment.name);
      }
      this.cache.trim();
    });
  }

  adopt({ root, adopt }: StoredKernelState): Checksum {
    drain(adopt(() => this.state));
    this.cache.trim();
    const live = this.reachable(root);
    for (const name of this.segments.keys()) if (!live.has(name)) this.segments.delete(name);
    return root;
  }

  checkpoint(): Checksum {
    return this.adopt(this.write());
  }

  open(root: Checksum): Result<KernelState, string> {
    return drain(openState(root, this.cache));
  }

  restart(): Checksum {
    const root = this.checkpoint();
    this.reads = [];
    this.state = valueOf(this.open(root));
    return root;
  }

  verify(): Result<void, string> {
    return drain(verifyState(this.state), () => this.cache.trim());
  }

  private reachable(root: Checksum, found = new Set<Checksum>()): Set<Checksum> {
    const links = decodeLinks(this.segments.get(root) ?? new Uint8Array(0));
    if (links === null || !links.leaves.every((leaf) => this.segments.has(leaf)))
      throw new Error('a segment was omitted');
    for (const name of [root, ...links.leaves]) found.add(name);
    for (const name of links.branches) this.reachable(name, found);
    return found;
  }
}
