/**
 * The longest that one request keeps its turn, so that a request that hangs, as in a hook, does not block the others.
 */
const turnMsMax = 10_000;

interface Queue {
  /** Resolves once the last request in the queue has been admitted or refused. */
  last: Promise<unknown>;
  members: number;
  running: number;
  wake?: () => void;
}

/** Lets a bounded number of requests with the same key run at once. The others wait in order. */
export class Turns {
  private readonly queues = new Map<string, Queue>();

  /**
   * Waits until fewer requests run than `capacity` returns, and resolves with the function that ends the turn. Resolves
   * with null once the capacity is zero. Ending a turn may lower the capacity by one.
   */
  async take(key: string, capacity: () => Promise<number> | number): Promise<(() => void) | null> {
    const queue = this.queues.get(key) ?? { last: Promise.resolve(), members: 0, running: 0 };
    this.queues.set(key, queue);
    queue.members += 1;
    const leave = (): void => void (--queue.members === 0 && this.queues.delete(key));
    const admitted = queue.last.then(() => admit(queue, capacity));
    queue.last = admitted.then((isAdmitted) => isAdmitted || leave(), leave);
    if (!(await admitted)) return null;
    let hasEnded = false;
    const end = (): void => {
      if (hasEnded) return;
      hasEnded = true;
      clearTimeout(timer);
      queue.running -= 1;
      queue.wake?.();
      leave();
    };
    const timer = setTimeout(end, turnMsMax);
    return end;
  }
}

async function admit(queue: Queue, capacity: () => Promise<number> | number): Promise<boolean> {
  for (;;) {
    // Read `running` before awaiting the capacity. A request that ends meanwhile must still count as running, because
    // the capacity may not reflect its outcome yet.
    const { running } = queue;
    const runningMax = await capacity();
    if (runningMax <= 0) return false;
    if (running < runningMax) break;
    if (queue.running === running) await new Promise<void>((resolve) => (queue.wake = resolve));
  }
  queue.running += 1;
  return true;
}
