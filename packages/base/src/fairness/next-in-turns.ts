/** The first items that taking one from each queue in turn would give. The queues are left unchanged. */
export function nextInTurns<T>(queues: Iterable<{ values(): Iterator<T> }>, countMax: number): T[] {
  const items: T[] = [];
  const turns: Iterator<T>[] = [];
  const take = (queue: Iterator<T>): void => {
    const next = queue.next();
    if (next.done === true) return;
    items.push(next.value);
    turns.push(queue);
  };
  for (const queue of queues) {
    if (items.length >= countMax) break;
    take(queue.values());
  }
  for (const queue of turns) {
    if (items.length >= countMax) break;
    take(queue);
  }
  return items;
}
