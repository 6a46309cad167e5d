import { setFlagsFromString } from 'node:v8';

/**
 * V8 options, by V8's major version, that optimize a function after fewer calls. Most of the request path runs once per
 * op, so by default it stays unoptimized for thousands of ops. V8 prints an error for an option that it does not know,
 * so versions that were not checked keep their defaults.
 */
const optionsByVersion: Readonly<Record<string, readonly string[]>> = {
  11: ['--interrupt-budget=8000'],
  13: ['--invocation-count-for-maglev=50', '--invocation-count-for-turbofan=500'],
};

export const earlyOptimizationOptions = (v8Version: string): readonly string[] =>
  optionsByVersion[Number.parseInt(v8Version, 10)] ?? [];

/** Shortens the warm-up of this process. Call it before the code that should benefit has run. */
export function optimizeEarly(): void {
  for (const option of earlyOptimizationOptions(process.versions.v8)) setFlagsFromString(option);
}
