/** Formats a duration in seconds. Below one second it shows milliseconds, so that a short time does not read as 0. */
export const secondsText = (ms: number): string => `${ms === 0 ? 0 : (ms / 1000).toFixed(ms < 1000 ? 3 : 1)} s`;
