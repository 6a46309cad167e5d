/** A node cannot start or a directory cannot be formatted, for a reason that the operator can fix. */
export class StartError extends Error {
  override readonly name = 'StartError';
}
