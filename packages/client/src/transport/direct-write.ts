import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

/**
 * Direct writes are used only on Node itself. Bun and Deno imitate Node's sockets, and their descriptors may mean
 * something else.
 */
const isNode = !('bun' in process.versions || 'deno' in process.versions);

/**
 * Writes straight to the descriptor of an idle TCP socket, which never blocks. For a small frame, the stream's
 * bookkeeping costs about as much as the system call. Returns the number of bytes that the system has taken; the caller
 * writes the rest to the stream.
 */
export function writeDirectly(socket: Duplex, bytes: Uint8Array): number {
  // Accept only a plain `Socket`. A TLS socket is a subclass with the same descriptor, and writing to that directly
  // would skip the encryption.
  if (!isNode || Object.getPrototypeOf(socket) !== Socket.prototype) return 0;
  if (!socket.writable || socket.writableLength > 0) return 0;
  // Node does not document the descriptor, and has none on Windows.
  const fd = (socket as { readonly _handle?: { readonly fd?: number } | null })._handle?.fd ?? -1;
  try {
    // `|| 0` allows for an application's tests that replace `fs` with a mock that returns nothing.
    return fd < 0 ? 0 : writeSync(fd, bytes) || 0;
  } catch {
    // Leave the bytes to the stream, which waits if the socket is full and reports the error if it is broken.
    return 0;
  }
}
