import type { Duplex } from 'node:stream';

/** The sockets that the running code has corked. */
let pending = new Set<Duplex>();

/** Sends what is buffered now. Call it before work that would delay it. */
export function flushCorked(): void {
  if (pending.size === 0) return;
  for (const socket of pending) socket.uncork();
  // Replace the set instead of clearing it, because `clear` calls into V8's runtime, which is slower.
  pending = new Set();
}

/**
 * Buffers writes to `socket` until the running code has returned, so that its frames leave in one system call. Call it
 * before each write.
 */
export function cork(socket: Duplex): void {
  if (pending.has(socket)) return;
  if (pending.size === 0) process.nextTick(flushCorked);
  pending.add(socket);
  socket.cork();
}
