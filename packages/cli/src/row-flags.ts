import {
  checkName,
  dateOrders,
  encodingName,
  epochUnits,
  escapeStyles,
  fileFormats,
  type Pairs,
  type RowFlags,
  timeZoneNamed,
} from '@kimberlite/import-export';
import { type ColumnType, columnTypes } from '@kimberlite/kernel';
import { UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { wholeNumber } from './context.ts';

const list = (text: string, before: readonly string[] = []): readonly string[] => [
  ...before,
  ...text.split(',').map((part) => part.trim()),
];

function pair(flag: string, text: string, example: string, at = text.lastIndexOf('=')): readonly [string, string] {
  if (at <= 0 || at === text.length - 1)
    throw new UsageFailure(`${flag} takes pairs such as ${example}, not "${text}".`);
  return [text.slice(0, at).trim(), text.slice(at + 1).trim()];
}

function types(text: string, before: Pairs<ColumnType> = []): Pairs<ColumnType> {
  const given = list(text).map((part) => {
    const [column, name] = pair('--types', part, 'zip=text');
    const type = columnTypes.find((known) => known === name);
    if (type === undefined) throw new UsageFailure(`--types knows ${columnTypes.join(', ')}, but not "${name}".`);
    return [column, type] as const;
  });
  return [...before, ...given];
}

function delimiter(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t';
  if (text.length === 1 && !/["\r\n]/.test(text)) return text;
  throw new UsageFailure(`--delimiter must be one character other than a quote, or "tab", not "${text}".`);
}

const lineNumber = (flag: string) => wholeNumber(flag, 1, Number.MAX_SAFE_INTEGER);
const choice = (flags: string, help: string, choices: readonly string[]): Option =>
  new Option(flags, help).choices(choices);

function addTableFlags(command: Command): void {
  command
    .optionsGroup('Rows:')
    .option('--table <name>', 'import plain rows into this table')
    .option('--tenant <n>', "select the table's tenant (default: the one that has the table)", lineNumber('--tenant'))
    .option(
      '--with <table=file>',
      'also import this file, for tables that refer to each other; repeatable',
      (text, before: Pairs<string> = []) => [...before, pair('--with', text, 'staff=staff.csv', text.indexOf('='))],
    )
    .option('--create', 'create the tenant, table and columns that are missing')
    .option('--primary-key <a,b>', 'use this key for a new table (default: a unique id column, or row numbers)', list)
    .option('--dry-run', 'check the file and show its columns and first rows, without writing')
    .addOption(
      choice('--on-duplicate <action>', 'handle a key that exists (default: stop)', ['stop', 'skip', 'replace']),
    )
    .option('--append', "number rows that have no key after the table's highest key")
    .option('--types <column=type,…>', 'set the types of new columns', types)
    .option(
      '--rename <header=column>',
      'store a header under another name; repeatable',
      (text, before: Pairs<string> = []) => [...before, pair('--rename', text, '"US Gross=gross"')],
    )
    .option('--ignore-columns <a,b>', 'leave these columns of the file out', list);
}

function addFileFlags(command: Command): void {
  command
    .optionsGroup('File layout (detected by default):')
    .addOption(choice('--format <format>', 'read this format', fileFormats))
    .option('--encoding <name>', 'read this encoding, such as windows-1251', encodingName)
    .option('--delimiter <character>', 'split CSV at this character, or at "tab"', delimiter)
    .option('--no-quotes', 'treat quotes in CSV as ordinary characters')
    .addOption(choice('--escapes <database>', 'decode the backslash escapes and \\N of a text dump', escapeStyles))
    .option('--header-line <n>', 'take column names from this line', lineNumber('--header-line'))
    .addOption(new Option('--no-header', "read CSV without column names, in the table's order").conflicts('headerLine'))
    .option('--first-line <n>', 'skip CSV rows before this line', lineNumber('--first-line'))
    .option('--last-line <n>', 'skip CSV rows after this line', lineNumber('--last-line'))
    .option('--allow-short-rows', 'treat values that a CSV row lacks as empty')
    .option('--keep-empty-rows', 'import CSV rows that have no values')
    .option('--keep-spaces', 'keep the spaces around unquoted CSV text')
    .option('--keep-apostrophes', "keep the apostrophe of CSV text such as '=1+1");
}

function addValueFlags(command: Command): void {
  command
    .optionsGroup('Ambiguous values:')
    .addOption(choice('--decimal <mark>', 'read numbers with this decimal mark', ['.', ',']))
    .addOption(choice('--date-order <order>', 'read dates such as 01/02/2024 in this order', dateOrders))
    .option(
      '--timezone <zone>',
      'read times that have no zone in this one, such as UTC or Europe/Berlin',
      timeZoneNamed,
    )
    .addOption(
      choice('--clock-change <time>', 'resolve a time that a clock change repeats or skips', ['earlier', 'later']),
    )
    .addOption(choice('--epoch-unit <unit>', 'read numbers in timestamp columns in this unit', epochUnits))
    .option(
      '--century-start <year>',
      'read two-digit years as this year or later',
      wholeNumber('--century-start', 1, 9900),
    )
    .option('--null <text>', 'read this text as null in every column; repeatable', (text, before: string[] = []) => [
      ...before,
      text,
    ]);
}

export function addRowFlags(command: Command): void {
  addTableFlags(command);
  addFileFlags(command);
  addValueFlags(command);
}

/** The flags that also apply to a file of commands. */
const commandFlags =
  'endpoints tokenFile ca json resume hold revocations encoding dateOrder timezone clockChange centuryStart'.split(' ');

/** Refuses flags that need --table. Ignoring --dry-run, for one, would write what the user only wanted to check. */
export function refuseRowFlags(command: Command): void {
  const given = command.options.find((option) => {
    const name = option.attributeName();
    return !commandFlags.includes(name) && command.getOptionValueSource(name) === 'cli';
  });
  if (given !== undefined)
    throw new UsageFailure(`${given.long} applies to a file of rows. Name their table with --table.`);
}

export function checkNames({ table, with: others = [], rename = [] }: RowFlags): void {
  checkName('--table', table);
  for (const [other] of others) checkName('--with', other);
  for (const [, column] of rename) checkName('--rename', column);
}
