import type { ClientRequest, Refusal, Replica } from '@kimberlite/vsr';
import type { HeapModel, StatusWarning } from '@kimberlite/wire';
import type { Clock, Heap } from '../ports.ts';
import { BulkPacer } from './bulk-pacer.ts';
import { GrowthGuard } from './growth-guard.ts';
import { HeapMeter } from './heap-meter.ts';
import type { Meter } from './meter.ts';
import { ResidentMeter } from './resident-meter.ts';

export interface MemoryGuardsOptions<State> {
  readonly heap: Heap;
  readonly model: HeapModel<State>;
  readonly clock: Clock;
  /** Proposes a system command. */
  readonly propose: (body: Uint8Array) => void;
  readonly peerLimits: (
    replica: Replica<State>,
    limit: 'heapLimitBytes' | 'memoryLimitBytes',
  ) => Iterable<readonly [number, number]>;
}

/** Guards both limits that can end a process: the memory of its container or machine, and its heap. */
export class MemoryGuards<State> {
  private readonly model: HeapModel<State>;
  private readonly meters: readonly Meter<State>[];
  private readonly guards: readonly (BulkPacer<State> | GrowthGuard<State>)[];

  constructor({ heap, model, clock, peerLimits, propose }: MemoryGuardsOptions<State>) {
    const limitBytes = heap.memoryLimitBytes ?? Number.POSITIVE_INFINITY;
    this.model = model;
    const heapMeter = new HeapMeter({
      heap,
      model,
      clock,
      peerLimits: (replica) => peerLimits(replica, 'heapLimitBytes'),
    });
    this.meters = [
      new ResidentMeter({
        limitBytes,
        model,
        propose,
        peerLimits: (replica) => peerLimits(replica, 'memoryLimitBytes'),
      }),
      heapMeter,
    ];
    const allocatedBytes = (): number => (heap.bufferBytes === undefined ? 0 : heap.bufferBytes() + heap.usedBytes());
    const pacer = new BulkPacer({ model, allocatedBytes, collector: heapMeter });
    this.guards = [pacer, ...this.meters.map((meter) => new GrowthGuard(meter))];
  }

  get isFull(): boolean {
    return this.meters.some((meter) => meter.isFull);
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
    if (admitted.length < requests.length) this.model.dropCaches();
    return admitted;
  }

  /** Keeps `isFull` and the warnings current while no client writes. */
  monitor(replica: Replica<State>): void {
    if (replica.intake.serving) for (const meter of this.meters) meter.read(replica);
  }

  warnings(replica: Replica<State>): readonly StatusWarning[] {
    return this.meters.flatMap((meter) => meter.warnings(replica));
  }
}
