// Preloaded into a node. On SIGUSR2 it collects garbage, and sends the memory in use to the parent process.
process.on('SIGUSR2', () => {
  // The second collection waits until the buffers that the first one found are freed.
  globalThis.gc();
  globalThis.gc();
  process.send({ memory: process.memoryUsage() });
});
