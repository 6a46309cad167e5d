/** Why a value cannot be read. Readers return it instead of throwing, because type inference tries every type. */
export class Problem {
  /** The problem, worded to follow the value in an error message, such as "is not a number". */
  readonly what: string;
  readonly fix: string;
  /** True if the value has the expected type, and only a flag is missing. */
  readonly needsFlag: boolean;

  constructor(what: string, fix: string, needsFlag = false) {
    this.what = what;
    this.fix = fix;
    this.needsFlag = needsFlag;
  }
}
