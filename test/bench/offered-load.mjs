const tickMs = 2;

/** Latencies in milliseconds as a sorted array's percentiles. */
function percentile(sorted, p) {
  return sorted.length === 0 ? Number.NaN : sorted[Math.min(sorted.length - 1, Math.floor((sorted.length * p) / 100))];
}

/** Sorts the typed array of milliseconds, and returns its median, 99th percentile and maximum. */
export function latencyFigures(latencies) {
  latencies.sort();
  return { p50Ms: percentile(latencies, 50), p99Ms: percentile(latencies, 99), maxMs: percentile(latencies, 100) };
}

/** Starts `call(0)`, `call(1)`, … at a fixed rate. A call's latency counts from the time at which it was due. */
export async function offerLoad(call, { opsPerSecond, seconds, inFlightMax = 20_000 }) {
  // Allocated first, because growing a long array would delay calls.
  const latencies = new Float64Array(Math.ceil(opsPerSecond * seconds) + 1);
  let answered = 0;
  const startedAt = performance.now();
  const endAt = startedAt + seconds * 1000;
  let issued = 0;
  let inFlight = 0;
  let errors = 0;
  let skipped = 0;
  let inTime = 0;
  const issue = (dueAt) => {
    inFlight += 1;
    call(issued++).then(
      () => {
        const now = performance.now();
        inFlight -= 1;
        latencies[answered++] = now - dueAt;
        if (now <= endAt) inTime += 1;
      },
      () => {
        inFlight -= 1;
        errors += 1;
      },
    );
  };
  let due = 0;
  for (let now = startedAt; now < endAt; now = performance.now()) {
    for (; startedAt + (due * 1000) / opsPerSecond <= now; due++) {
      if (inFlight >= inFlightMax) skipped += 1;
      else issue(startedAt + (due * 1000) / opsPerSecond);
    }
    await new Promise((resolve) => setTimeout(resolve, tickMs));
  }
  const drainedBy = performance.now() + 15_000;
  while (inFlight > 0 && performance.now() < drainedBy) await new Promise((resolve) => setTimeout(resolve, tickMs));
  return {
    offered: due,
    throughput: inTime / seconds,
    errors,
    skipped,
    unanswered: inFlight,
    ...latencyFigures(latencies.slice(0, answered)),
  };
}
