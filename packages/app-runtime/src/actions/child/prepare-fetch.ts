import { setImmediate } from 'node:timers/promises';

interface Wasm {
  readonly Module: new (...args: unknown[]) => object;
  readonly Instance: new (...args: unknown[]) => object;
  compile: (...args: unknown[]) => Promise<object>;
  instantiate: (...args: unknown[]) => Promise<object>;
}

/**
 * Resolves with the result of `load` once `fetch` has its HTTP parser. Before undici 7, `fetch` compiles that in the
 * background, and hangs if a connection closes meanwhile. Nothing reports the end of the compilation, so it is made
 * synchronous.
 */
export async function withFetchPrepared<T>(load: () => Promise<T>): Promise<T> {
  const wasm = Reflect.get(globalThis, 'WebAssembly') as Wasm | undefined;
  if (wasm === undefined || Number.parseInt(process.versions['undici'] ?? '', 10) >= 7) return load();
  const { compile, instantiate } = wasm;
  wasm.compile = async (...args) => new wasm.Module(...args);
  wasm.instantiate = async (...args) =>
    args[0] instanceof wasm.Module ? new wasm.Instance(...args) : instantiate(...args);
  try {
    const loaded = await load();
    // Reading `Response` loads the runtime's undici. Do so after the application has loaded, so that its own copy of
    // undici, if any, sets the global dispatcher.
    Reflect.get(globalThis, 'Response');
    return await setImmediate(loaded);
  } finally {
    Object.assign(wasm, { compile, instantiate });
  }
}
