/** MessagePack never uses this byte, so it distinguishes a binary body from a MessagePack one. */
export const compactMarker = 0xc1;

export const isCompact = (body: Uint8Array): boolean => body[0] === compactMarker;
