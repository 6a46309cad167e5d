import { isSignal, signalRule } from '../driver/call-options.ts';

/** Why these are not valid `LiveOptions`, or null. */
export function liveOptionsProblem(options: unknown): string | null {
  if (typeof options !== 'object' || options === null) return 'live: the options must be an object';
  const unknown = Object.keys(options).find((name) => name !== 'signal' && name !== 'mayLag');
  if (unknown !== undefined) return `${unknown}: unknown option of a live query; the options are signal and mayLag`;
  const { signal, mayLag = false } = options as Record<string, unknown>;
  if (typeof mayLag !== 'boolean') return 'mayLag: must be true or false';
  return isSignal(signal) ? null : `signal: ${signalRule}`;
}
