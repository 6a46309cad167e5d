import type { Context } from '../../../cli/src/context.ts';
import { buildProgram } from '../../../cli/src/program.ts';

export type Command = Awaited<ReturnType<typeof buildProgram>>;

/** No command runs, so only what help reads is there. */
const context = { terminal: { colors: { isColorSupported: false } }, env: {}, directory: '/' } as Context;

/** The CLI's top-level commands. A program loads only the one that its arguments name. */
export async function loadCommands(): Promise<Command[]> {
  const listed = (await buildProgram(context, [])).commands;
  const programs = await Promise.all(listed.map((command) => buildProgram(context, [command.name()])));
  return programs.flatMap(({ commands }, index) => commands[index] ?? []);
}
