/**
 * Ends a benchmark whose options are wrong.
 * @type {(problem: string) => never}
 */
export function refuse(problem) {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}
