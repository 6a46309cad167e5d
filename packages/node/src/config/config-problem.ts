import { escapeControls } from '@kimberlite/base';

/** A configuration error or warning, with its fix. */
export interface ConfigProblem {
  /** A warning does not stop the node. */
  readonly severity: 'error' | 'warning';
  /** The key as it is written in the file, with an index where it is a list: `replicas[2]`. */
  readonly key: string;
  /** The text that follows the key, such as "is missing". */
  readonly message: string;
  /** The remedy, as a complete sentence. */
  readonly fix: string;
}

/** Formats problems for a terminal, errors first. */
export function explainProblems(problems: readonly ConfigProblem[]): string {
  const ordered = [
    ...problems.filter((problem) => problem.severity === 'error'),
    ...problems.filter((problem) => problem.severity === 'warning'),
  ];
  return ordered
    .map(
      ({ severity, key, message, fix }) =>
        `${severity}: ${escapeControls(`${key} ${message}`)}\n  fix: ${escapeControls(fix)}`,
    )
    .join('\n');
}
