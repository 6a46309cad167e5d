import { expectCompiles, type Files, runScenario } from './run-scenario.ts';

/** The examples of one page of a manual, within their frame. */
export interface PageProgram {
  readonly page: string;
  /** The source files, and the frame's `prints` and `node` if it has them. */
  readonly sections: Files;
}

const compilerOptions = {
  strict: true,
  noEmit: true,
  checkJs: true,
  skipLibCheck: true,
  target: 'ESNext',
  module: 'Preserve',
  moduleDetection: 'force',
  jsx: 'react-jsx',
  types: ['node'],
};

/** JavaScript has no way to annotate a parameter or to assert that a value is present. */
const needsAnnotation = /^\S+\.m?jsx?\(\d+,\d+\): error TS((7006|7031|18046|18047|18048):|2538: Type 'null')/;

/** One value, or several that each start a line. */
export const parseJson = (text: string): unknown[] => text.split(/^(?=[{[])/m).map((value) => JSON.parse(value));

export async function expectProgramsCompile(programs: readonly PageProgram[]): Promise<void> {
  const files = programs.flatMap(({ page, sections }) =>
    Object.entries(sections).flatMap(([name, text]) => (name.includes('.') ? [[`${page}/${name}`, text]] : [])),
  );
  const settings = { compilerOptions, files: ['vite.d.ts', ...files.map(([name]) => name)] };
  await expectCompiles({ 'tsconfig.json': JSON.stringify(settings), ...Object.fromEntries(files) }, needsAnnotation);
}

export function runProgram({ sections: { prints = '', node = '{}', ...files } }: PageProgram): Promise<void> {
  return runScenario({ prints: prints.trim() === '' ? [] : parseJson(prints), ...JSON.parse(node) }, files);
}
