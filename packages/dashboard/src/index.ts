export { dashboardPage } from './page.ts';
export { replayPage } from './replay/page.ts';
// Released programs import these from this package.
export { committedAtLeast, endOfLog, type ReplayedLog, replayLog, type Until } from '@kimberlite/replay';
