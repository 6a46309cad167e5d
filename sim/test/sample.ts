/** CI runs only the first `count` of some expensive cases, to bound its time. `npm run release-check` runs all of them. */
export const sample = (cases, count) => (process.env.TEST_ALL_CASES === '1' ? cases : cases.slice(0, count));
