import { escapeControls } from '@kimberlite/base';
import { webhookTestPath } from '@kimberlite/node';
import { askReplica } from '@kimberlite/operations';
import { type Endpoints, fail, isAccessCode, statusOf } from '@kimberlite/tooling';
import { type Context, printJson } from './context.ts';
import { line } from './terminal.ts';

/**
 * Asks every node to send a test message to the webhook. All are tested, because any of them may be the only one left
 * to report a lost quorum.
 */
export async function testWebhook(context: Context, endpoints: Endpoints, asJson: boolean): Promise<void> {
  const { replicas } = await statusOf(endpoints);
  const results: { readonly replica: number; readonly problem: string | null }[] = [];
  for (const row of replicas) {
    const { ok, code, reason } = row.reachable
      ? await askReplica(endpoints, { row, members: replicas.length }, webhookTestPath)
      : { ok: false, code: row.code, reason: row.trouble };
    if (isAccessCode(code)) throw fail(code, `${String(reason)}.`);
    const problem = ok === true ? null : escapeControls(String(reason));
    results.push({ replica: row.replica, problem });
    const outcome = problem === null ? 'sent a test message' : `sent no test message: ${problem}`;
    if (!asJson) line(context.terminal.out, `Replica ${row.replica} ${outcome}.`);
  }
  const ok = results.every(({ problem }) => problem === null);
  if (asJson) printJson(context, { ok, replicas: results });
  if (!ok) process.exitCode = 1;
}
