/** The hash table has 2^slotBits slots: several times the rows that a usual op writes in one table. */
const slotBits = 8;

/** Reads only two bytes of every eight: the low bytes of each integer, or a sample of a text. */
function slotOf(key: string): number {
  let hash = 0;
  for (let at = key.length - 1; at > 0; at -= 8)
    hash = Math.imul(hash ^ (key.charCodeAt(at - 1) << 8) ^ key.charCodeAt(at), 0x9e3779b1);
  return hash >>> (32 - slotBits);
}

/**
 * A fork's latest write of each key. Keys are new strings, which a `Map` must hash in a slow native call. So the first
 * key with each cheap hash takes a slot, and only the others go to a `Map`. Keys that all collide therefore cost little
 * more than in the `Map` alone.
 */
export class LatestWrites<W extends { readonly key: string }> {
  private readonly slots = new Array<W | undefined>(1 << slotBits);
  private others: Map<string, W> | undefined = undefined;

  get(key: string): W | undefined {
    const first = this.slots[slotOf(key)];
    return first === undefined || first.key === key ? first : this.others?.get(key);
  }

  /** Returns the write that it replaces. */
  set(write: W): W | undefined {
    const { key } = write;
    const slot = slotOf(key);
    const first = this.slots[slot];
    if (first === undefined || first.key === key) {
      this.slots[slot] = write;
      return first;
    }
    this.others ??= new Map();
    const replaced = this.others.get(key);
    this.others.set(key, write);
    return replaced;
  }

  /**
   * Removes the key that was added last. In any other order, an empty slot would hide the keys that had collided with
   * it.
   */
  removeNewest(key: string): void {
    const slot = slotOf(key);
    if (this.slots[slot]?.key === key) this.slots[slot] = undefined;
    else this.others?.delete(key);
  }
}
