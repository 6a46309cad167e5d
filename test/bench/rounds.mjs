// Compares systems in alternating rounds, because a shared host changes its speed within minutes.
import { median } from '../e2e/fuzz/processes.mjs';

/**
 * Measures each system once per round, in reverse order every other round. Returns a row per system with the median of each figure.
 * `ratio` divides the first system's `perSecond` by this one's, round by round.
 */
export async function compareInRounds(systems, rounds, measure) {
  const runs = new Map(systems.map((system) => [system, []]));
  for (let round = 0; round < rounds; round++) {
    for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
      const figures = await measure(system);
      runs.get(system).push(figures);
      process.stderr.write(`round ${round + 1} ${system.name}: ${JSON.stringify(figures)}\n`);
    }
  }
  const rounded = (number) => Number(number.toFixed(2));
  return [...runs].map(([{ name }, own]) => {
    const medians = Object.keys(own[0]).map((figure) => [figure, rounded(median(own.map((run) => run[figure])))]);
    const ratios = own.map(({ perSecond }, round) => runs.get(systems[0])[round].perSecond / perSecond);
    const range = `${rounded(Math.min(...ratios))}–${rounded(Math.max(...ratios))}`;
    return { system: name, ...Object.fromEntries(medians), ratio: rounded(median(ratios)), range };
  });
}
