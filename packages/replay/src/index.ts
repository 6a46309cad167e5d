export { committedAtLeast, endOfLog, type ReplayedLog, replayLog } from './replay-log.ts';
export type { Until } from './stop-at.ts';
