import type { HeapModel } from '@kimberlite/adapter';
import type { ClientRequest, Event, Refusal, Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import type { Clock, Heap } from '../context/ports.ts';
import { BulkPacer } from './bulk-pacer.ts';
import { GrowthGuard } from './growth-guard.ts';
import { HeapMeter } from './heap-meter.ts';
import type { Meter } from './meter.ts';
import type { VoterVitals } from './quorum-space.ts';
import { ResidentMeter } from './resident-meter.ts';
import { SpaceMeter } from './space-meter.ts';
import type { SpareSpace } from './spare-space.ts';

export interface MemoryGuardsOptions<State> {
  readonly heap: Heap;
  readonly model: HeapModel<State>;
  readonly clock: Clock;
  readonly cacheBytes: () => number;
  readonly tableBytes: () => number;
  readonly spareSpace: SpareSpace;
  readonly voterVitals: VoterVitals<State>;
  /** Passes an event to the replica after the current one. */
  readonly post: (event: Event) => void;
  readonly peerLimits: (
    replica: Replica<State>,
    limit: 'heapLimitBytes' | 'memoryLimitBytes',
  ) => Iterable<readonly [number, number]>;
}

/** Guards the limits that can stop a replica: the memory of its container or machine, its heap and its disk. */
export class MemoryGuards<State> {
  private readonly model: HeapModel<State>;
  private readonly space: SpaceMeter<State>;
  private readonly heap: HeapMeter<State>;
  private readonly meters: readonly Meter<State>[];
  private readonly guards: readonly (BulkPacer<State> | GrowthGuard<State>)[];

  constructor(options: MemoryGuardsOptions<State>) {
    const { heap, model, clock, cacheBytes, tableBytes, spareSpace, voterVitals, peerLimits, post } = options;
    const limitBytes = heap.memoryLimitBytes ?? Number.POSITIVE_INFINITY;
    this.model = model;
    this.heap = new HeapMeter({
      heap,
      model,
      clock,
      cacheBytes,
      peerLimits: (replica) => peerLimits(replica, 'heapLimitBytes'),
    });
    this.space = new SpaceMeter({ model, own: spareSpace, voterVitals, post });
    this.meters = [
      this.space,
      new ResidentMeter({
        limitBytes,
        model,
        cacheBytes,
        tableBytes,
        propose: (body) => post({ type: 'system-command', body }),
        peerLimits: (replica) => peerLimits(replica, 'memoryLimitBytes'),
      }),
      this.heap,
    ];
    const allocatedBytes = (): number => (heap.bufferBytes === undefined ? 0 : heap.bufferBytes() + heap.usedBytes());
    const pacer = new BulkPacer({ model, allocatedBytes, collector: this.heap });
    this.guards = [pacer, ...this.meters.map((meter) => new GrowthGuard(meter))];
  }

  /** Why data cannot grow, or null. */
  get problem(): string | null {
    if (this.space.isFull) return 'the disks are nearly full, so data cannot grow';
    return this.meters.some((meter) => meter.isFull) ? "a member's heap or memory is full, so data cannot grow" : null;
  }

  /** Returns the requests that may go on to the replica, and calls `refuse` for the rest. */
  filter(
    replica: Replica<State>,
    requests: readonly ClientRequest[],
    refuse: (request: ClientRequest, refusal: Refusal) => void,
  ): readonly ClientRequest[] {
    if (!replica.intake.serving) return requests;
    let admitted = requests;
    for (const guard of this.guards) admitted = guard.filter(replica, admitted, refuse);
    replica.intake.isGrowthStopped = this.space.isFull;
    replica.intake.fullHeap = this.heap.fullHeap;
    if (admitted.length < requests.length) this.model.dropCaches();
    return admitted;
  }

  /** Keeps `problem` and the warnings current while no client writes. */
  monitor(replica: Replica<State>): void {
    // Track the disk space on backups too, so that a new primary can continue freeing the space of deleted data.
    this.space.update(replica);
    if (replica.intake.serving) for (const meter of this.meters) meter.read(replica);
    replica.intake.isGrowthStopped = replica.intake.serving && this.space.isFull;
    replica.intake.fullHeap = replica.intake.serving ? this.heap.fullHeap : undefined;
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    return this.meters.flatMap((meter) => meter.warnings(replica));
  }
}
