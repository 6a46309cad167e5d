/**
 * Replacements in `invoices/server/app.ts`. With each, the application still works for one user on a healthy cluster.
 */
export const mistakes = {
  separateCheck: [
    ["if (!isUnpaid(invoice.state)) return reject('AlreadyPaid');", ''],
    ['const begun =', "if (!(await call('mayPay', key))) return reject('AlreadyPaid');\n$&"],
    [
      'beginPayment:',
      "mayPay: query(byId, ({ tx }, key) => isUnpaid(tx.table(invoices).get(key)?.state), { role: 'internal' }),\n$&",
    ],
  ],
  // The action still skips a payment that is recorded as charged, so only an attempt that ends halfway charges twice.
  noKey: [[", 'idempotency-key': runId", '']],
  moduleVariable: [
    ['const byId =', 'const lastNumbers: Record<string, number> = {};\n$&'],
    ['= nextNumber(tx, organizationId)', '= (lastNumbers[organizationId] = (lastNumbers[organizationId] ?? 0) + 1)'],
  ],
} as const;

export type Mistake = keyof typeof mistakes;

export function withMistake(source: string, mistake: Mistake): string {
  return mistakes[mistake].reduce((text, [before, after]) => {
    if (!text.includes(before))
      throw new Error(`the application no longer has "${before}"; update the mistake ${mistake}`);
    return text.replace(before, after);
  }, source);
}
