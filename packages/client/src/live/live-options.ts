import { isSignal, signalRule } from '../driver/call-options.ts';

/** Why these are not valid `LiveOptions`, or null. */
export function liveOptionsProblem(options: unknown): string | null {
  if (typeof options !== 'object' || options === null) return 'live: the options must be an object';
  const unknown = Object.keys(options).find((name) => name !== 'signal');
  if (unknown !== undefined) return `${unknown}: unknown option of a live query; the only option is signal`;
  return isSignal(Reflect.get(options, 'signal')) ? null : `signal: ${signalRule}`;
}
