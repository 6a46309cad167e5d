/** Makes `instanceof own` hold for the instances of `other` too. Subclasses of `own` keep the ordinary test. */
function widen(own: object, other: object): void {
  const isInstance = Function.prototype[Symbol.hasInstance];
  Object.defineProperty(own, Symbol.hasInstance, {
    configurable: true,
    value(this: object, value: unknown): boolean {
      return isInstance.call(this, value) || (this === own && isInstance.call(other, value));
    },
  });
}

/**
 * Makes a `Buffer` an instance of `Uint8Array` again. Under jsdom, test runners replace that class with the one of the
 * page's realm, so the SDK and its libraries would not recognize the bytes of sockets, files and hashes. Anywhere else
 * this does nothing.
 */
export function acceptNodeBytes(): void {
  const sample = Buffer.alloc(0);
  const NodeBytes: object = Object.getPrototypeOf(Buffer.prototype).constructor;
  const [isView, isBuffer] = [sample instanceof Uint8Array, sample.buffer instanceof ArrayBuffer];
  if (!isBuffer) widen(ArrayBuffer, sample.buffer.constructor);
  if (isView) return;
  widen(Uint8Array, NodeBytes);
  // msgpackr tests for the superclass of all typed arrays.
  widen(Object.getPrototypeOf(Uint8Array), Object.getPrototypeOf(NodeBytes));
}
