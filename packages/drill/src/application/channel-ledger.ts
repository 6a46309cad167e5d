import { unreachable } from '@kimberlite/base';
import type { ChannelEvent } from './channel.ts';
import type { ChannelCheck, ChannelTotals } from './record.ts';

interface Counts {
  subscriptions: number;
  messages: number;
  removals: number;
  gaps: number;
  readonly violations: Record<ChannelCheck, number>;
  readonly unchecked: Set<ChannelCheck>;
}

/** Adds up what the checks of subscriptions report. It keeps the first finding of each kind for each channel. */
export class ChannelLedger {
  private readonly counts = new Map<string, Counts>();
  private readonly problems = new Map<string, string>();
  private readonly warnings = new Map<string, string>();

  add(name: string, event: ChannelEvent): void {
    const counts = this.counts.get(name) ?? {
      ...{ subscriptions: 0, messages: 0, removals: 0, gaps: 0 },
      violations: { order: 0, completeness: 0, removal: 0 },
      unchecked: new Set(),
    };
    this.counts.set(name, counts);
    const note = (texts: Map<string, string>, kind: string, text: string): void => {
      if (!texts.has(`${kind} ${name}`)) texts.set(`${kind} ${name}`, text);
    };
    switch (event.type) {
      case 'subscribed':
        counts.subscriptions++;
        break;
      case 'received':
        counts.messages += event.count;
        break;
      case 'removed':
        counts.removals++;
        break;
      case 'gap':
        counts.gaps++;
        note(this.warnings, 'gap', `a subscriber of ${name} was told of a gap, because the history had run out`);
        break;
      case 'violation':
        counts.violations[event.check]++;
        note(this.problems, event.check, event.problem);
        break;
      case 'unchecked': {
        const checks = event.checks.join(', ');
        for (const check of event.checks) counts.unchecked.add(check);
        note(this.warnings, checks, `the channel ${name} was not fully checked for ${checks}: ${event.reason}`);
        break;
      }
      default:
        unreachable(event);
    }
  }

  summary(): { readonly totals: ChannelTotals[]; readonly problems: string[]; readonly warnings: string[] } {
    const totals = [...this.counts].map(([name, each]) => ({ name, ...each, unchecked: [...each.unchecked] }));
    const silent = totals.filter(({ messages }) => messages === 0);
    return {
      totals,
      problems: [...this.problems.values()],
      warnings: [
        ...this.warnings.values(),
        ...silent.map(({ name }) => `no subscriber of ${name} received a message, so its checks prove little`),
      ],
    };
  }
}
