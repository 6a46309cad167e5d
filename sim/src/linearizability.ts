// `@kimberlite/sim/linearizability`: the checker alone, for histories recorded on real clusters.
export { checkLinearizability, type Operation } from './checkers/linearizability.ts';
export { type RegisterInput, type RegisterOutput, registerModel } from './checkers/register.ts';
