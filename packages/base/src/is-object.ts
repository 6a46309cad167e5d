/** Whether the value is an object other than null or an array. Unlike language's `isRecord`, it accepts any class. */
export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
