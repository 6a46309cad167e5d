/** Shown for a figure that is unknown or does not apply. */
export const none = '–';

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export const formatCount = (count: number): string => whole.format(count);

export const formatRate = (perSecond: number): string => compact.format(perSecond);

export const formatMs = (ms: number): string =>
  Math.abs(ms) >= 1000 ? `${rounded.format(ms / 1000)} s` : `${rounded.format(Math.round(ms * 100) / 100 || 0)} ms`;

const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function formatBytes(bytes: number): string {
  const power = Math.min(byteUnits.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${(amount < 1000 ? rounded : whole).format(amount)} ${byteUnits[power]}`;
}

const clock = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' });

/** In the browser's time zone, with the day unless it is today. */
export function formatTime(timeMs: number): string {
  const isToday = new Date(timeMs).toDateString() === new Date().toDateString();
  return isToday ? clock.format(timeMs) : `${day.format(timeMs)} ${clock.format(timeMs)}`;
}

export const plural = (count: number, noun: string): string => `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
