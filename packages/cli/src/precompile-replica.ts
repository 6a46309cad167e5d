import { setFlagsFromString } from 'node:v8';

/**
 * Loads the host, the replica and the log with all their functions compiled. V8 otherwise compiles a function at its
 * first call, and a backup first calls about 300 of them when it takes over, while writes wait. Call it before anything
 * imports those packages.
 */
export async function precompileReplica(): Promise<void> {
  // Load the large dependencies first, while compilation is still lazy, because most of their code never runs.
  // `@kimberlite/auth` is here because it imports zod.
  await Promise.all([import('@kimberlite/kernel'), import('@kimberlite/wire/client'), import('@kimberlite/auth')]);
  setFlagsFromString('--no-lazy');
  await import('@kimberlite/host');
  setFlagsFromString('--lazy');
}
