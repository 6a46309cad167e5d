// Counts passed and failed tests, for the last line of every run.

export interface Total {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** The members of Vitest's JSON report that are read here. */
export interface Report {
  readonly testResults?: readonly {
    readonly name: string;
    readonly status: string;
    readonly assertionResults?: readonly { readonly status: string }[];
  }[];
}

export const nothing: Total = { passed: 0, failed: 0, skipped: 0 };
export const oneFailure: Total = { passed: 0, failed: 1, skipped: 0 };

export const sum = (a: Total, b: Total): Total => ({
  passed: a.passed + b.passed,
  failed: a.failed + b.failed,
  skipped: a.skipped + b.skipped,
});

/** A file that fails outside its tests, as in an import, counts as one failure. */
export function countTests({ testResults = [] }: Report): Total {
  return testResults
    .map(({ status, assertionResults = [] }): Total => {
      const passed = assertionResults.filter((test) => test.status === 'passed').length;
      const failed = assertionResults.filter((test) => test.status === 'failed').length;
      const skipped = assertionResults.length - passed - failed;
      return { passed, failed: Math.max(failed, Number(status === 'failed')), skipped };
    })
    .reduce(sum, nothing);
}

export const totalLine = ({ passed, failed, skipped }: Total): string =>
  `tests: ${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;
