import type { StatusWarning } from '@kimberlite/wire';
import type { Journal } from '../ports.ts';

/** Logs each warning once when it appears and once when it clears. */
export class WarningLog {
  private readonly journal: Journal;
  private active: readonly string[] = [];

  constructor(journal: Journal) {
    this.journal = journal;
  }

  update(warnings: readonly StatusWarning[]): void {
    const before = this.active;
    this.active = warnings.map(({ code }) => code);
    for (const { code, message } of warnings) if (!before.includes(code)) this.journal.write('warn', message, { code });
    for (const code of before) if (!this.active.includes(code)) this.journal.write('info', 'warning cleared', { code });
  }
}
