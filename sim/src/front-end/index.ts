// The simulator's front end: threads, files and clocks around the pure runs, for `kimberlite sim`.
export type { ApplicationReport } from './application-campaign.ts';
export { executeSeed, reportFirstFailure, runCampaign } from './campaign.ts';
export { type Bound, type ExploreOptions, flagOf, worldsOf } from './choose-worlds.ts';
export { type ExplorerReport, exploreWorlds, walkDepthDefault } from './explore-worlds.ts';
export { platformHasher } from './platform-hasher.ts';
export { replayFailure, reportFailure, shrinkSecondsDefault } from './report-failure.ts';
export { type FunctionsReport, simulateFunctions } from './simulate-functions.ts';
export { simulateMachine } from './simulate-machine.ts';
export { summaryLines } from './summary.ts';
