/**
 * A program around some documented examples, which supplies what their page takes for granted.
 * `<<guides/sdk.md#code2>>` in its text stands for that example. The names of `prelude.ts` need no import.
 */
export interface Scenario {
  readonly name: string;
  /** The protocol versions of the releases that document it. */
  readonly protocols: readonly number[];
  readonly main: string;
  readonly files?: Readonly<Record<string, string>>;
  /** Which of the files the node loads. */
  readonly module?: readonly ['functions' | 'machine', string];
  /** @default one node without TLS */
  readonly cluster?: 'secure' | 'processes' | 'none';
  /**
   * The arguments of each call of `console.log`, as JSON. The program is ended after the last, because many examples
   * are endless.
   */
  readonly prints: readonly (readonly unknown[])[];
}
