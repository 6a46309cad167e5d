import { AsyncLocalStorage } from 'node:async_hooks';
import { aroundEach, onTestFinished, type TestContext } from 'vitest';

const callingTest = new AsyncLocalStorage<TestContext>();

/** Call this once in a file with concurrent tests. Without it, Vitest knows only the test that started last. */
export function trackConcurrentTests(): void {
  aroundEach((runTest, context) => callingTest.run(context, runTest));
}

/** Runs `action` when the calling test ends. Actions run in reverse order. */
export function cleanUp(action: () => unknown): void {
  (callingTest.getStore()?.onTestFinished ?? onTestFinished)(async () => void (await action()));
}
