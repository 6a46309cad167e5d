const totalsLabel = /^(grand |sub)?(totals?|totale?s?|totaal|sum|summe|gesamt(summe|ergebnis)?|合計|合计|итого):?$/i;

/** Whether a value would mark the last row of a file as a row of totals. */
export const isTotalsLabel = (value: string): boolean => totalsLabel.test(value);
