/** Keeps the milliseconds of a short time, so that only no time at all reads as 0. */
export const secondsText = (ms: number): string => `${ms === 0 ? 0 : (ms / 1000).toFixed(ms < 1000 ? 3 : 1)} s`;
