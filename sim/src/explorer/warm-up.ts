import { assert, type Hasher, protocolVersion } from '@kimberlite/base';
import { initialDurableState } from '@kimberlite/vsr';
import { registrationOp } from './cluster-requests.ts';
import { emptyImage } from './durable-image.ts';
import type { Local, LocalEvent } from './local.ts';
import { ownEvents } from './own-events.ts';
import type { AlwaysProperty } from './property.ts';
import { EventRunner, type EventResult, type Sent } from './run-event.ts';
import { firstView, replicaCount, type World } from './world.ts';

const eventsMax = 1000;

/**
 * Builds the root of every exploration: three empty replicas boot, form view 1 and apply the registration of all
 * clients. The real code runs along the one schedule without delays. Its messages are then discarded.
 */
export function formView(world: World, hasher: Hasher): readonly Local[] {
  // Do not check here that state is durable before a message is sent. The exploration finds the same violations, and
  // reports them with a schedule that can be replayed.
  const ignore = new Set<AlwaysProperty>(['persistence', 'acked-durable']);
  const runner = new EventRunner({ ...world, heartbeats: 1, viewChanges: 0, crashes: 0, rot: 0 }, hasher, ignore);
  const inFlight: Sent[] = [];
  const locals: Local[] = [];
  const take = (replica: number, { local, sent }: EventResult): void => {
    locals[replica] = local;
    inFlight.push(...sent);
  };
  const happen = (replica: number, event: LocalEvent): void => {
    const local = locals[replica];
    assert(local !== undefined, 'the replica has booted');
    take(replica, runner.run(local, event));
  };
  const settle = (): void => {
    for (let count = 0; ; count++) {
      assert(count < eventsMax, 'a cluster without faults becomes idle');
      const next = nextEvent(locals, inFlight, runner.world);
      if (next === null) return;
      happen(next.replica, next.event);
    }
  };
  // Start in the newest protocol version. Otherwise the primary would prepare an upgrade op, which the exploration's
  // bounds do not allow for.
  const superblock = { ...initialDurableState(), foundedIn: protocolVersion, versionInForce: protocolVersion };
  for (let replica = 0; replica < replicaCount; replica++) {
    take(replica, runner.boot(replica, emptyImage(superblock), 0));
  }
  settle();
  const primary = firstView % replicaCount;
  happen(primary, { type: 'register' });
  settle();
  happen(primary, { type: 'timer', timer: 'heartbeat' });
  settle();
  const adopted = locals.map((local) => new EventRunner(world, hasher, ignore).adopt(local));
  for (const { replica } of adopted) {
    const ready = replica.status === 'normal' && replica.view === firstView && replica.applied === registrationOp;
    assert(ready, () => `replica ${replica.self} has not reached view ${firstView}`);
  }
  return adopted;
}

/**
 * Picks the next event of the warm-up: a pending disk completion if there is one, and otherwise the oldest message.
 * Null if neither remains.
 */
function nextEvent(
  locals: readonly Local[],
  inFlight: Sent[],
  world: World,
): { readonly replica: number; readonly event: LocalEvent } | null {
  for (const [replica, local] of locals.entries()) {
    const event = ownEvents(local, world).find(({ type }) => type !== 'timer');
    if (event !== undefined) return { replica, event };
  }
  const oldest = inFlight.shift();
  return oldest === undefined ? null : { replica: oldest.to, event: { type: 'deliver', message: oldest.message } };
}
