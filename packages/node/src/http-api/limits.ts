/** Bytes of one body: the largest command in base64, with room to spare. Parsing more at once would delay heartbeats. */
export const bodyBytesMax = 4_194_304;

/** Bytes of the bodies of all running requests. */
export const bodyBytesTotalMax = 16 * bodyBytesMax;

/** Commands in one body. They are validated and encoded in one event-loop iteration. */
export const commandsMax = 10_000;

/** Requests that run at once on a node, from their login until their response is sent. */
export const requestsMax = 4096;

/** SDK clients that a node keeps for HTTP callers. Each is a connection, and those that write have a session. */
export const clientsMax = 1024;

/** How long an unused client is kept. Registering its session again costs one op. */
export const clientIdleMs = 60_000;

/** The largest `timeoutMs`. A write keeps its place among `requestsMax` that long, even after its caller has left. */
export const timeoutMsMax = 600_000;
