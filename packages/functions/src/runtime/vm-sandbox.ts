import { createContext, Script } from 'node:vm';
import type { Sandbox } from './ports.ts';

/** Below this share of the timeout in CPU time, the process was paused, starved or blocked rather than computing. */
const computingShareMin = 0.5;

/** Node's `vm` serves only for its timeout. The work runs in this process's own context, with all of its rights. */
export function vmSandbox(): Sandbox {
  const context = createContext({ work: null });
  const script = new Script('work()');
  return {
    nowMs: () => performance.now(),
    run: (work, timeoutMs) => {
      const before = process.cpuUsage();
      context['work'] = work;
      try {
        script.runInContext(context, { timeout: timeoutMs, displayErrors: false });
        return 'done';
      } catch (error) {
        if ((error as { readonly code?: unknown } | null)?.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
        const { user, system } = process.cpuUsage(before);
        return (user + system) / 1000 < computingShareMin * timeoutMs ? 'stalled' : 'timed-out';
      } finally {
        context['work'] = null;
      }
    },
  };
}
