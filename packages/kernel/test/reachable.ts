/** Every object that `start` keeps alive. */
export function reachableFrom(start: object | undefined): ReadonlySet<unknown> {
  const reachable = new Set<unknown>([start]);
  for (const each of reachable) {
    if (typeof each !== 'object' || each === null) continue;
    for (const value of Object.values(each)) if (typeof value === 'object') reachable.add(value);
  }
  return reachable;
}

/** The buffers that `start` keeps alive. */
export function buffersOf(start: object | undefined): { readonly bytes: number; readonly count: number } {
  const buffers = new Set([...reachableFrom(start)].filter(ArrayBuffer.isView).map(({ buffer }) => buffer));
  return { bytes: [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0), count: buffers.size };
}
