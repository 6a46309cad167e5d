import { createInterface, type Interface } from 'node:readline';
import { unreachable } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { notText, readLines, textOf } from '@kimberlite/import-export/text';
import {
  ask,
  commandsIn,
  type Endpoints,
  escapedMessage,
  type ExecRow,
  executeOne,
  fail,
  grantOf,
  listTables,
  listTenants,
  type QueryDocument,
  type Reader,
  reportOf,
  scopedReader,
  statusOf,
  UsageFailure,
  withClient,
} from '@kimberlite/tooling';
import { printRow } from '../commands/exec.ts';
import { printAnswer, printQuery, queryOf } from '../commands/query.ts';
import { printStatus } from '../commands/status.ts';
import { describe, printDescription, shortTable } from '../commands/tables.ts';
import { type Context, printJson } from '../context.ts';
import { line } from '../terminal.ts';
import { historyFile, historyLinesMax, readHistory, writeHistory } from './history.ts';
import { helpText, parseStatement, type Statement, verbs } from './language.ts';

/** What the prompt remembers between lines. */
interface Session {
  readonly context: Context;
  readonly endpoints: Endpoints;
  readonly client: Database;
  /** Prints one JSON document per line, and nothing else, on stdout. */
  readonly json: boolean;
  tenantId: number | null;
  /** Names for completion; refreshed after whatever may have changed them. */
  tables: readonly string[];
  tenants: readonly string[];
  failed: boolean;
  /** Aborts the running statement. Null between statements. */
  running: AbortController | null;
}

/** Runs until the end of the input. A failed statement makes the exit code 1 in a script, but not on a terminal. */
export async function runRepl(
  context: Context,
  endpoints: Endpoints,
  { tenantId, json }: Pick<Session, 'tenantId' | 'json'>,
): Promise<0 | 1> {
  return await withClient(endpoints, async (client) => {
    const names = { tables: [], tenants: [] };
    const session: Session = { context, endpoints, client, json, tenantId, ...names, failed: false, running: null };
    const interactive = process.stdin.isTTY === true && !json;
    refresh(session);
    if (interactive)
      line(
        context.terminal.out,
        `Connected to ${endpoints.urls.join(', ')}. Type help for commands, or press Ctrl-D to exit.`,
      );
    await (interactive ? converse(session) : runScript(session));
    return session.failed && !interactive ? 1 : 0;
  });
}

async function runScript(session: Session): Promise<void> {
  for await (const bytes of readLines(session.context.stdin())) {
    const text = textOf(bytes);
    if (text === null) throw new UsageFailure(`The input on stdin ${notText}`);
    if (!(await take(session, text))) return;
  }
}

async function converse(session: Session): Promise<void> {
  const file = historyFile(session.context.env);
  const prompt = createInterface({
    input: process.stdin,
    output: process.stdout,
    completer: (text: string) => complete(session, text),
    terminal: true,
    history: readHistory(file),
    historySize: historyLinesMax,
    removeHistoryDuplicates: true,
  });
  prompt.on('history', (lines: string[]) => writeHistory(file, lines));
  prompt.on('SIGINT', () => interrupt(session, prompt));
  const ask = (): void => {
    prompt.setPrompt(session.tenantId === null ? 'kimberlite> ' : `kimberlite:${session.tenantId}> `);
    prompt.prompt();
  };
  ask();
  for await (const text of prompt) {
    if (!(await take(session, text))) break;
    prompt.resume();
    ask();
  }
  prompt.close();
}

/** Ctrl-C aborts the running statement, or else clears the line. On an empty line it exits. */
export function interrupt(
  { running }: Pick<Session, 'running'>,
  prompt: Pick<Interface, 'line' | 'close' | 'write'>,
): void {
  if (running !== null) return running.abort();
  if (prompt.line === '') return prompt.close();
  // Move to the end of the line, and delete to its start.
  for (const name of ['e', 'u']) prompt.write(null, { ctrl: true, name });
}

/** Runs one line. Returns false to exit. */
async function take(session: Session, text: string): Promise<boolean> {
  const statement = parseStatement(text, session.tenantId);
  if (statement.type === 'exit') return false;
  session.running = new AbortController();
  try {
    await run(session, statement, session.running.signal);
  } catch (error) {
    reportFailure(session, error);
  } finally {
    session.running = null;
  }
  return true;
}

function reportFailure(session: Session, thrown: unknown): void {
  const error = reportOf(thrown);
  session.failed = true;
  const { context, json } = session;
  if (json) return printJson(context, { ok: false, error });
  const { terminal } = context;
  line(terminal.err, terminal.colors.red(`✗ ${error.code}: ${escapedMessage(thrown)}`));
}

async function execute(session: Session, commands: readonly unknown[], signal: AbortSignal): Promise<void> {
  const { context, client, json } = session;
  const rows: ExecRow[] = [];
  for (const command of commandsIn(commands)) {
    const row = await executeOne(client, command, { signal });
    if (!row.ok) session.failed = true;
    if (json) rows.push(row);
    else printRow(context.terminal, row);
  }
  if (json) printJson(context, rows);
}

async function run(
  session: Session,
  statement: Exclude<Statement, { type: 'exit' }>,
  signal: AbortSignal,
): Promise<void> {
  const { context, client } = session;
  const { terminal } = context;
  const show = <Shown>(shown: Shown, print: (shown: Shown) => void): void =>
    session.json ? printJson(context, shown) : print(shown);
  const showRows = (document: QueryDocument): void => show(document, (shown) => printAnswer(terminal, shown));
  const reader: Reader = { query: (query, options) => client.query(query, { ...options, signal }) };
  const catalogue = (): Reader => scopedReader(reader, grantOf(session.endpoints));
  switch (statement.type) {
    case 'nothing':
      return;
    case 'help':
      return line(session.json ? terminal.err : terminal.out, helpText);
    case 'mistake':
      if (statement.deselects === true) session.tenantId = null;
      return reportFailure(session, fail('NotUnderstood', statement.message));
    case 'use':
      session.tenantId = statement.tenantId;
      return refresh(session);
    case 'exec':
      await execute(session, statement.commands, signal);
      return refresh(session);
    case 'query':
      if (session.json) return printJson(context, await ask(reader, statement.query));
      return printQuery(terminal, reader, queryOf(statement.query));
    case 'tenants':
      return showRows(await listTenants(catalogue()));
    case 'tables':
      return show(await listTables(catalogue(), session.tenantId ?? undefined), (shown) => printTables(session, shown));
    case 'describe':
      return show(await describe(catalogue(), statement.table, session.tenantId ?? undefined), (shown) =>
        printDescription(context, shown),
      );
    case 'status':
      return show(await statusOf(session.endpoints), (shown) => printStatus(terminal, shown));
    default:
      return unreachable(statement);
  }
}

const printTables = ({ context }: Session, document: QueryDocument): void =>
  printAnswer(context.terminal, { ...document, rows: document.rows.map(shortTable) });

/** Reads the names for completion in the background. A failure only leaves them out. */
function refresh(session: Session): void {
  if (process.stdin.isTTY === true) void readNames(session);
}

async function readNames(session: Session): Promise<void> {
  try {
    const catalogue = scopedReader(session.client, grantOf(session.endpoints));
    const tenants = await listTenants(catalogue);
    session.tenants = tenants.rows.map((row) => String(row['tenantId']));
    if (session.tenantId === null) session.tables = [];
    else {
      const { rows } = await listTables(catalogue, session.tenantId);
      session.tables = rows.map((row) => String(row['table'] ?? row['name']));
    }
  } catch {
    session.tables = [];
  }
}

/** Completes a verb, and after it a tenant id or a table name. */
export function complete(session: Pick<Session, 'tables' | 'tenants'>, text: string): [string[], string] {
  const words = text.trimStart().split(/\s+/);
  const last = words.at(-1) ?? '';
  const choices =
    words.length <= 1 ? verbs : words[0] === 'use' ? session.tenants : words.length === 2 ? session.tables : [];
  return [choices.filter((choice) => choice.startsWith(last)).map((choice) => `${choice} `), last];
}
