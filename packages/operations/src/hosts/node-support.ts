// When Node.js stops receiving security fixes, by https://github.com/nodejs/Release.

/** The oldest version that this release runs on. */
export const majorMin = 26;

/** Every version from 26 on has long-term support, and is named after its year. */
export const supportEndsAtMs = (major: number): number => Date.UTC(2003 + major, 3, 30);

/** An advised version has at least this much support left. */
const supportLeftMsMin = 180 * 86_400_000;

/** How to get a supported Node.js. It does not advise the distribution's package, which is often years old. */
export function installAdvice(nowMs: number): string {
  let major = majorMin;
  while (supportEndsAtMs(major) < nowMs + supportLeftMsMin) major += 1;
  return `Unpack Node.js ${major} from https://nodejs.org/download into /usr/local; the distribution's own package may be too old.`;
}

/** The warning for a version such as `v26.1.0`, or null while it is supported. */
export function describeEndedSupport(version: string, nowMs: number): string | null {
  const major = Number.parseInt(version.slice(1), 10);
  const endMs = supportEndsAtMs(major);
  if (!(nowMs > endMs)) return null;
  return `Node.js ${major} has had no security fixes since ${new Date(endMs).toISOString().slice(0, 10)}`;
}
