// Choosing, checking and running the scenarios of `kimberlite drill`.
export {
  applicationRounds,
  applicationScenario,
  checkApplication,
  hasApplication,
  rateBesideApplication,
} from './application.ts';
export type { DrillEnvironment } from './environment.ts';
export { chooseScenarios, type DrillFlags, type DrillName, runnableScenarios, scenarioHelp } from './flags.ts';
export { allowedScenarios, describeHostPlan, faultsOf, requireHealth } from './hosts.ts';
export type { CheckedSection } from '../page/render-page.ts';
export { noiseDefault } from '../scenarios/noisy-tenant/noisy-tenant.ts';
export { ReportFile } from './report-file.ts';
export { planDrills, runDrills } from './run-all.ts';
export { ignoresEndpoints, notTested, ownClusterAdvice } from './tested.ts';
