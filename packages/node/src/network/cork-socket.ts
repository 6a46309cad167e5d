import type { Duplex } from 'node:stream';
import { writeDirectly } from '@kimberlite/client/embedded';

/** The sockets that the running code has written to, and whether each is corked. */
let pending = new Map<Duplex, boolean>();

/** Sends what is buffered now. Call it before work that would delay it. */
export function flushCorked(): void {
  if (pending.size === 0) return;
  for (const [socket, isCorked] of pending) if (isCorked) socket.uncork();
  // Replace the map instead of clearing it, because `clear` calls into V8's runtime, which is slower.
  pending = new Map();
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
 * Writes a socket's first frame of this tick directly, because it is usually the only one. Later frames are buffered
 * until the tick ends.
 */
export function writeOrCork(socket: Duplex, bytes: Uint8Array): void {
  const written = pending.has(socket) ? 0 : writeDirectly(socket, bytes);
  if (written < bytes.length) {
    cork(socket);
    socket.write(written === 0 ? bytes : bytes.subarray(written));
    return;
  }
  if (pending.size === 0) process.nextTick(flushCorked);
  pending.set(socket, false);
}
