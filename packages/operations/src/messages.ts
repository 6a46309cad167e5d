/** Receives the lines that a procedure has for the operator while it runs. They are not escaped. */
export interface Messages {
  readonly info: (text: string) => void;
  readonly warn: (text: string) => void;
}
