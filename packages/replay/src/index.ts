export { committedAtLeast, endOfLog, type ReplayedLog, replayLog } from './replay-log.ts';
export { stopAt, type Until } from './stop-at.ts';
