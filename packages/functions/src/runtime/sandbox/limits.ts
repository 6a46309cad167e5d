// Handlers block the replica's event loop. A primary that is silent for 200 ms is replaced, and its last heartbeat may
// be 40 ms old, so all handlers of an op together must end well within the rest.

/** The CPU time of one run of a handler, without the database's work. */
export const handlerMsMax = 100;
/**
 * A first attempt is terminated this long after `handlerMsMax`, so that an endless loop has certainly used up its CPU
 * limit by then.
 */
export const handlerSlackMs = 5;
/**
 * The kernel's units of work, a few milliseconds, after which a query function's run is abandoned at its next query.
 * That query continues in slices, and the handler then runs again.
 */
export const inlineWorkMax = 49_152;
/**
 * How long after an op's handlers began another timer, request or call may still start in that op. The rest wait for a
 * later op.
 */
export const startMsMax = { timer: 7, request: 15, call: 30 } as const;
/**
 * No further call starts in an op once its mutations have written and returned this many bytes, all of which the op
 * must carry.
 */
export const startBytesMax = 1_048_576;
/** UTF-16 units of a mutation's result or of a rejection's details, as JSON. As UTF-8 they fit a reply. */
export const resultLengthMax = 524_288;
/** Bytes of a query's result as JSON. It fits a reply, and holds the largest page of rows. */
export const queryResultBytesMax = 2_000_000;
/** UTF-16 units of an error's message that are logged and returned. */
export const messageLengthMax = 1_000;

/** Truncates text and replaces lone surrogates, because the log takes only well-formed text. */
export const shortened = (text: string, lengthMax: number = messageLengthMax): string =>
  text.slice(0, lengthMax).replace(/\p{Surrogate}/gu, '\uFFFD');
