import type { Duplex } from 'node:stream';

const pending = new Set<Duplex>();

/** Sends what is buffered now. Call it before work that would delay it. */
export function flushCorked(): void {
  for (const socket of pending) socket.uncork();
  pending.clear();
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
