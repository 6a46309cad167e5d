export {
  WorkSlices,
  /** @deprecated Use `WorkSlices`. */
  WorkSlices as FewATurn,
} from './clients/work-slices.ts';
export { heapPerBudgetByte } from './memory/heap-meter.ts';
export { besideCacheBytes } from './memory/resident-meter.ts';
export type * from './context/host-options.ts';
export type * from './context/action-port.ts';
export * from './host.ts';
export type * from './context/ports.ts';
export { isFitForPrimary } from './placement/fitness.ts';
export { placementTickMs, PrimaryPlacement } from './placement/primary-placement.ts';
export { toleratedLosses } from './monitors/tolerated-losses.ts';
export { scrubSecondsDefault } from './monitors/scrub-schedule.ts';
export { upgradeWaitMessage, upgradeWaitUs } from './clients/premature-requests.ts';
export {
  CallRates,
  isLimited,
  rateMessage,
  subjectLimitsDefault,
  visitorLimitsDefault,
} from './clients/subject-limits.ts';
export { subjectKey } from '@kimberlite/base/internal';
export type { CallDenial, TokenCheck, TokenVerdict } from './clients/call-tokens.ts';
export { notPublicMessage, visitorCallBytes } from './clients/visitors.ts';
export { type Credentials, revokedMessage, signedOut } from './clients/access-guard.ts';
export type { HostSegments } from './segments/host-segments.ts';
