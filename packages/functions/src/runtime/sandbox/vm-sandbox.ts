import { performance } from 'node:perf_hooks';
import { createContext, Script } from 'node:vm';
import type { Sandbox } from './ports.ts';
import { withRepairs } from './repairs.ts';

/** Below this share of the timeout in CPU time, the process was paused, starved or blocked rather than computing. */
const computingShareMin = 0.5;

const cpuUsage = process.threadCpuUsage.bind(process);

function usedCpuMs(): number {
  const { user, system } = cpuUsage();
  return (user + system) / 1000;
}

/** A way to run work under a timeout. */
export type Enter = (work: () => void, timeoutMs: number) => 'done' | 'terminated';

/** Runs work through Node's `vm`, only to get its timeout. Node starts a thread for that on every entry. */
export function vmEntry(): Enter {
  const context = createContext({ work: null });
  const script = new Script('work()');
  const enter: Enter = (work, timeoutMs) => {
    context['work'] = work;
    try {
      script.runInContext(context, { timeout: timeoutMs, displayErrors: false });
      return 'done';
    } catch (error) {
      if ((error as { readonly code?: unknown } | null)?.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
      return 'terminated';
    } finally {
      context['work'] = null;
    }
  };
  return (work, timeoutMs) => withRepairs(() => enter(work, timeoutMs));
}

/**
 * Creates a sandbox that enforces only a timeout: the work runs in this process's own context, with all its rights.
 * `readCpuMs` is the clock by which the work is charged.
 */
export function vmSandbox(enter: Enter = vmEntry(), readCpuMs: () => number = usedCpuMs): Sandbox {
  let beforeMs = readCpuMs();
  const cpuMs = (): number => readCpuMs() - beforeMs;
  return {
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
    cpuMs,
    run: (work, timeoutMs) => {
      beforeMs = readCpuMs();
      if (enter(work, timeoutMs) === 'done') return 'done';
      return cpuMs() < computingShareMin * timeoutMs ? 'stalled' : 'timed-out';
    },
  };
}
