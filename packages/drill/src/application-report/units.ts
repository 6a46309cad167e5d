export const whole = (value: number): string => Math.round(value).toLocaleString('en-US');

export const milliseconds = (value: number): string => `${value < 10 ? value.toFixed(1) : whole(value)} ms`;

export const seconds = (valueMs: number): string => `${(valueMs / 1000).toFixed(2)} s`;
