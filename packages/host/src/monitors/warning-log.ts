import type { StatusWarning } from '@kimberlite/wire';
import type { Logger } from '../ports.ts';

/** Logs each warning once when it appears and once when it clears. */
export class WarningLog {
  private readonly logger: Logger;
  private active: readonly string[] = [];

  constructor(logger: Logger) {
    this.logger = logger;
  }

  update(warnings: readonly StatusWarning[]): void {
    const before = this.active;
    this.active = warnings.map(({ code }) => code);
    for (const { code, message } of warnings) if (!before.includes(code)) this.logger.write('warn', message, { code });
    for (const code of before) if (!this.active.includes(code)) this.logger.write('info', 'warning cleared', { code });
  }
}
