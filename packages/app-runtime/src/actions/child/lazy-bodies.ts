import { usesFastPaths } from '@kimberlite/client/internal';
import { allowRequestStandIns } from './lazy-request.ts';
import { allowResponseStandIns } from './text-response.ts';

/** Reading one of these globals loads the runtime's undici. */
const undiciClasses = ['Request', 'Response', 'Headers', 'FormData', 'WebSocket', 'EventSource'];

const dispatcherKeys = (): symbol[] =>
  Object.getOwnPropertySymbols(globalThis).filter((key) => key.description?.startsWith('undici.globalDispatcher.'));

function beforeFirstRead(owner: object, name: string, callback: () => void): void {
  const original = Object.getOwnPropertyDescriptor(owner, name);
  if (original?.configurable !== true) return;
  const value: unknown = Reflect.get(owner, name);
  const set = (own: unknown): void => void Object.defineProperty(owner, name, { value: own, writable: true });
  const get = (): unknown => {
    callback();
    if (Object.getOwnPropertyDescriptor(owner, name)?.get === get) Object.defineProperty(owner, name, original);
    return value;
  };
  Object.defineProperty(owner, name, { get, set });
}

/**
 * The first copy of undici that loads sets the global dispatcher, and an application's own copy may not work with the
 * runtime's. So the dispatcher that `load` sets is withheld until something would have loaded the runtime's copy
 * anyway.
 */
function withholdingDispatcher(load: () => void): void {
  const globals = globalThis as unknown as Record<symbol, unknown>;
  const earlier = dispatcherKeys();
  load();
  const withheld = dispatcherKeys().flatMap((key) => (earlier.includes(key) ? [] : [{ key, value: globals[key] }]));
  for (const { key } of withheld) globals[key] = undefined;
  const release = (): void => {
    for (const { key, value } of withheld.splice(0)) globals[key] ??= value;
  };
  for (const name of undiciClasses) beforeFirstRead(globalThis, name, release);
  beforeFirstRead(process.getBuiltinModule('node:http'), 'WebSocket', release);
  globalThis.fetch = new Proxy(fetch, {
    apply(original, self, args) {
      release();
      return Reflect.apply(original, self, args);
    },
  });
}

/**
 * Patches `Request` and `Response` so that small bodies create their streams only on demand. Call it only in the child
 * process that runs actions and routes, before the application loads.
 */
export function installLazyBodies(): void {
  if (!usesFastPaths || !('Response' in globalThis)) return;
  withholdingDispatcher(() => {
    allowRequestStandIns();
    allowResponseStandIns();
  });
}
