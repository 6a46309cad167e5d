/**
 * How many of the `working` voters may fail, whichever they are, while some remaining voter still reaches a `quorum`
 * that includes itself. A group has at most six voters, so trying every order of failures is cheap.
 */
export function toleratedLosses(
  working: readonly number[],
  quorum: number,
  areLinked: (a: number, b: number) => boolean,
): number {
  const search = (left: readonly number[]): number => {
    const canLead = (a: number): boolean => left.filter((b) => a === b || areLinked(a, b)).length >= quorum;
    if (!left.some(canLead)) return -1;
    return 1 + Math.min(...left.map((lost) => search(left.filter((voter) => voter !== lost))));
  };
  return Math.max(0, search(working));
}
