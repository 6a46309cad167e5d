import type { ActionContext } from '@kimberlite/functions';

/** What a node offers this package beyond the public context. Nodes of release 0.5.0 offer nothing. */
interface NodeRun {
  editionHas(change: string): boolean;
  derivedSecret(): Promise<string>;
}

type Context = Pick<ActionContext, 'signToken'>;

const runOf = ({ signToken }: Context): NodeRun | undefined => Object(signToken)[Symbol.for('kimberlite.run')]?.();

/**
 * Whether the `edition` that the running module declares enables a named change of behaviour, such as `derived-secret`.
 */
export const editionHas = (context: Context, change: string): boolean => runOf(context)?.editionHas(change) === true;

/** The tenant's secret that follows from the node's `authSigningKey`. It is empty if the node has no such key. */
export const derivedSecret = async (context: Context): Promise<string> => (await runOf(context)?.derivedSecret()) ?? '';
