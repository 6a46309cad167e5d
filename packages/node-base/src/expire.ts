/** Resolves after `ms` milliseconds, without keeping the process alive. */
export function expire(ms: number): Promise<'late'> {
  return new Promise((resolve) => {
    setTimeout(() => resolve('late'), ms).unref();
  });
}
