import module from 'node:module';
import { afterAll } from 'vitest';

// Node writes its compile cache at a clean exit, but Vitest kills its workers.
afterAll(() => module.flushCompileCache());
