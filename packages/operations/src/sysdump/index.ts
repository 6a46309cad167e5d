export { collectDump, type Sources } from './collect.ts';
export { readLog } from './read-log.ts';
