export { type FileSystem, fileSystems, obstacleToVolumes } from './rig/volume.ts';
export type { FaultKind } from './scenario-table.ts';
export { compareHashes, type HashesAtOp, type HashStatus, isDiverged } from './hashes.ts';
export { Load, type LoadOptions, longestGap, type Recorded } from './load.ts';
export type { Measured, MeasureOptions } from './page/recorder.ts';
export { type Page, type PageSection, renderPage } from './page/render-page.ts';
export { buildTimeline, type Recording, type Timeline } from './page/timeline.ts';
export { Probe } from './probe.ts';
export type { NodeStatus } from './node-status.ts';
export { ProcessCluster, type ProcessClusterOptions } from './process-cluster.ts';
export { holdMsDefault, observedCallsMax, observeMsMax, type ObserveOptions } from './remote/observation.ts';
export { acknowledgedAtRate, observeCluster, remoteRateDefault, runDrillOnRemote } from './remote/run-remote.ts';
export { type HandOver, transferScenario } from './remote/transfer.ts';
export { type CheckedReport, describeReport, type Objective } from './report.ts';
export {
  acknowledgedMinDefault,
  DrillError,
  type DrillOptions,
  roundsDefault,
  runDrill,
  runDrillOnRunning,
  type RunningDrillOptions,
  type RunningDrillResult,
} from './run-drill.ts';
export {
  type CustomScenario,
  type DrillReport,
  type Fault,
  isScenario,
  runScenario,
  type ScenarioName,
  type ScenarioOptions,
  scenarios,
  type WorkloadName,
  workloads,
} from './scenario.ts';
export { waitFor } from '@kimberlite/tooling';
export { type Evidence, type FinalRow, type FinalState, judge, type Verdict } from './verdict.ts';
export type { DrillProject, ServedModule } from './application/stage.ts';
export { type ApplicationOptions, type InvariantResult, WorkloadError } from './application/record.ts';
export { WorkloadProcess } from './application/workload-process.ts';
