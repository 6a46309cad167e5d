import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

/** The sockets that the running code has written to, and whether each is corked. */
const pending = new Map<Duplex, boolean>();

/** Sends what is buffered now. Call it before work that would delay it. */
export function flushCorked(): void {
  if (pending.size === 0) return;
  for (const [socket, isCorked] of pending) if (isCorked) socket.uncork();
  pending.clear();
}

/**
 * Buffers writes to `socket` until the running code has returned, so that its frames leave in one system call. Call it
 * before each write.
 */
export function cork(socket: Duplex): void {
  if (pending.get(socket) === true) return;
  if (pending.size === 0) process.nextTick(flushCorked);
  pending.set(socket, true);
  socket.cork();
}

/**
 * Mostly the running code has only one frame for a socket, and the stream's bookkeeping costs about as much as the system call. The
 * first write to an idle TCP socket therefore goes straight to its descriptor, which never blocks. Later ones are corked.
 */
export function writeOrCork(socket: Duplex, bytes: Uint8Array): void {
  const written = pending.has(socket) ? 0 : tryWrite(socket, bytes);
  if (written < bytes.length) {
    cork(socket);
    socket.write(written === 0 ? bytes : bytes.subarray(written));
    return;
  }
  if (pending.size === 0) process.nextTick(flushCorked);
  pending.set(socket, false);
}

/** Returns the number of bytes that the system has taken. */
function tryWrite(socket: Duplex, bytes: Uint8Array): number {
  // A TLS socket is a subclass with the same descriptor, and must never be bypassed.
  if (Object.getPrototypeOf(socket) !== Socket.prototype || !socket.writable || socket.writableLength > 0) return 0;
  // Node does not document the descriptor, and has none on Windows.
  const fd = (socket as { readonly _handle?: { readonly fd?: number } | null })._handle?.fd ?? -1;
  try {
    return fd < 0 ? 0 : writeSync(fd, bytes);
  } catch {
    // The stream waits for a full socket, and reports a broken one.
    return 0;
  }
}
