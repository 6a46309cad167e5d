/** A yearly cron schedule that is due at the start of the month so many months ahead, and so never during a test. */
export const cronInMonths = (months: number): string => `0 0 1 ${((new Date().getUTCMonth() + months) % 12) + 1} *`;
