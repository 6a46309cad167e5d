import { isDeepStrictEqual } from 'node:util';
import type { Result } from '@kimberlite/base';
import { type Logger, type SubjectLimits, visitorLimitsDefault } from '@kimberlite/host';
import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';
import type { StatusWarning } from '@kimberlite/wire';
import { type ConfigKeyName, keyDefinitions, keyNames } from './config-keys.ts';
import type { ConfigProblem } from './config-problem.ts';
import type { LoadedConfig, NodeConfig } from './config.ts';

/** Reads the configuration again, from the sources that the node started with. */
export type RereadConfig = () => Result<LoadedConfig, readonly ConfigProblem[]>;

/** A problem's text is cut to this size, because clients refuse a status row with a long text. */
const problemBytesMax = 2000;

const subjectLimitsOf = (config: NodeConfig): SubjectLimits => ({
  callsPerSecond: config.subjectCallsPerSecond,
  liveQueries: config.subjectLiveQueries,
  roles: config.subjectLimitRoles,
  visitors: {
    callsPerSecond: config.visitorCallsPerSecond ?? visitorLimitsDefault.callsPerSecond,
    callsPerSecondTotal: config.visitorCallsPerSecondTotal ?? visitorLimitsDefault.callsPerSecondTotal,
    liveQueries: config.visitorLiveQueries ?? visitorLimitsDefault.liveQueries,
    soft: {
      callsPerSecond: config.visitorCallsPerSecond === undefined,
      liveQueries: config.visitorLiveQueries === undefined,
    },
  },
});

/**
 * The configuration in use. A reload replaces the keys that can change while the node runs, and reports the changed
 * keys that need a restart.
 */
export class LiveSettings {
  current: NodeConfig;
  subjectLimits: SubjectLimits;
  private readonly reread: RereadConfig | undefined;
  private readonly listeners: ((config: NodeConfig) => void)[] = [];
  private needRestart: readonly ConfigKeyName[] = [];
  private problem: string | null = null;

  constructor(config: NodeConfig, reread?: RereadConfig) {
    this.current = config;
    this.subjectLimits = subjectLimitsOf(config);
    this.reread = reread;
  }

  /** Calls `listener` after each reload that changed a key. */
  onChange(listener: (config: NodeConfig) => void): void {
    this.listeners.push(listener);
  }

  /**
   * Rereads the configuration and applies the reloadable keys. Changes nothing if the new configuration is invalid or
   * belongs to another node.
   */
  reload(logger: Logger): void {
    const loaded = this.reread?.();
    if (loaded === undefined) return;
    if (!loaded.ok) {
      const errors = loaded.error.filter(({ severity }) => severity === 'error');
      return this.refuse(errors.map(({ key, message, fix }) => `${key} ${message}. ${fix}`).join(' '), logger);
    }
    const next = loaded.value.config;
    const changed = keyNames.filter((key) => !isDeepStrictEqual(next[key], this.current[key]));
    const identity = changed.find((key) => key === 'clusterId' || key === 'replica');
    if (identity !== undefined) {
      return this.refuse(`${identity} has changed, so the file describes another node. Restore this node's.`, logger);
    }
    const keys = changed.filter((key) => keyDefinitions[key].reloads);
    this.problem = null;
    this.needRestart = changed.filter((key) => !keys.includes(key));
    if (keys.length > 0) {
      // Log first, because a new `logLevel` may drop the line.
      logger.write('info', `reloaded the settings: ${keys.join(', ')}`, {});
      this.current = { ...this.current, ...Object.fromEntries(keys.map((key) => [key, next[key]])) };
      this.subjectLimits = subjectLimitsOf(this.current);
      for (const listener of this.listeners) listener(this.current);
    }
    for (const { code, message } of this.warnings()) logger.write('warn', message, { code });
  }

  warnings(): readonly StatusWarning[] {
    if (this.problem !== null) return [{ code: 'settings-reload-failed', message: this.problem }];
    if (this.needRestart.length === 0) return [];
    const message = `these changed settings take effect only after a restart: ${this.needRestart.join(', ')}`;
    return [{ code: 'restart-needed', message }];
  }

  private refuse(problem: string, logger: Logger): void {
    this.problem = `still using the previous settings: ${truncateUtf8(problem, problemBytesMax)}`;
    logger.write('warn', `reload failed: ${this.problem}`, { code: 'settings-reload-failed' });
  }
}
