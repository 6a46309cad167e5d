// Only the argument `any` is assignable both from and to every type of buffer.
// oxlint-disable typescript/no-explicit-any, typescript/ban-ts-comment
/** @ts-ignore Before TypeScript 5.7, `Uint8Array` takes no argument, and this type is `any`. */
type BytesOfAnyBuffer = Uint8Array<any>;

/**
 * A bytes column as it is read: a `Uint8Array`. It passes as a `Uint8Array<ArrayBuffer>`, which `Response`, `Blob` and
 * `crypto.subtle` need, and any `Uint8Array` can be assigned to it.
 */
export type Bytes = [unknown] extends [BytesOfAnyBuffer] ? Uint8Array : BytesOfAnyBuffer;
