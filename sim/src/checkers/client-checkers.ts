import type { History } from '../clients/history.ts';
import type { Checker, Fail } from './checker.ts';
import { checkLinearizability, type Violation } from './linearizability.ts';
import type { RowOperation } from './operations.ts';
import { type RegisterInput, type RegisterOutput, registerModel } from './register.ts';

export function describeViolation(violation: Violation<RegisterInput, RegisterOutput>): string {
  const lines = violation.operations.slice(-12).map(({ client, input, invokedAt, returned }) => {
    const what = 'value' in input ? `${input.type} ${input.value}` : input.type;
    const result =
      returned === null
        ? 'unknown'
        : returned.output.type === 'value'
          ? `found ${returned.output.value}`
          : returned.output.type;
    return `[${invokedAt}, ${returned?.at ?? '…'}] ${client} ${what}: ${result}`;
  });
  return `row ${violation.key} has no order that explains its ${violation.operations.length} calls; the last: ${lines.join('; ')}`;
}

/**
 * Checks linearizability from the clients' history alone. The search may run out of budget if many outcomes are
 * unknown. That is not a failure, because `log-order` has either found a valid order for every row or failed.
 */
export function linearizability(operationsOf: (history: History) => readonly RowOperation[], fail: Fail): Checker {
  return {
    name: 'linearizability',
    ended: ({ history }) => {
      const verdict = checkLinearizability(registerModel, operationsOf(history));
      if (verdict.type === 'violation') fail('linearizability', describeViolation(verdict.violation));
    },
  };
}
