/** The share of its time from which a thread counts as busy. Calls begin to queue noticeably there. */
const busyShare = 0.5;
/** The shortest period over which the event loop's utilization is measured. */
const periodMs = 500;

/** Returns a function that says whether the event loop was busy between its recent calls. It needs no timer. */
export function createBusyMeter(): () => boolean {
  let before = performance.eventLoopUtilization();
  let isBusy = false;
  return () => {
    const now = performance.eventLoopUtilization();
    const { idle, active, utilization } = performance.eventLoopUtilization(now, before);
    if (idle + active >= periodMs) [before, isBusy] = [now, utilization >= busyShare];
    return isBusy;
  };
}
