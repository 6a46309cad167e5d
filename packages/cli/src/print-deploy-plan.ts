import { escapeControls } from '@kimberlite/base';
import { type Context, type ExitCode, printJson } from './context.ts';
import { line } from './terminal.ts';
import type { DeployPlan, PlanSummary } from './deploy/deploy-plan.ts';

const titles: Readonly<Record<keyof PlanSummary, string>> = {
  before: 'Before the switch',
  after: 'After the switch',
  kept: 'Left out',
  warnings: 'Warnings',
  conflicts: 'Conflicts',
  refused: 'Refused',
};

/** Prints a dry run, which fails if the command itself would refuse to begin. */
export async function printPlan(context: Context, plan: DeployPlan, asJson: boolean): Promise<ExitCode> {
  const summary = await plan.summary();
  const ok = plan.obstacle === undefined;
  if (asJson) printJson(context, { ok, ...summary });
  else {
    const { out, err } = context.terminal;
    const parts = (Object.keys(titles) as (keyof PlanSummary)[]).filter((part) => summary[part].length > 0);
    for (const part of parts) {
      line(out, `${titles[part]}:`);
      for (const text of summary[part]) line(out, `  ${escapeControls(text)}`);
    }
    if (parts.length === 0) line(out, 'The tables and cron jobs need no change.');
    line(err, `Dry run: nothing was changed.${ok || summary.refused.length > 0 ? '' : ' The conflicts need --force.'}`);
  }
  return ok ? 0 : 1;
}
