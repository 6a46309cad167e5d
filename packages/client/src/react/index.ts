/// <reference lib="esnext.disposable" preserve="true" />
// `kimberlite/react`. No other entry point may import this folder, because React is optional.
export { createHooks } from './create-hooks.ts';
export { type Hooks, type ProviderProps, skip } from './hook-types.ts';
