// Redacts secrets from reports. People share reports, which quote the arguments, results and errors of an application's
// calls.
import { redactTokens } from '@kimberlite/base';

const name = String.raw`(?:pass(?:word|wd|phrase|code)(?:[-_]?(?:hash|confirm(?:ation)?))?|secret|token|cookies?|authorization|credentials?|(?:api|access|private|secret)[-_]?key|otp|cvc|cvv|card[-_]?number|backup[-_]?codes?)`;

/**
 * Patterns that find secrets. Each one's first group is kept, and its second is redacted. Quoted JSON may be cut short,
 * so no closing quote is needed.
 */
const patterns = [
  String.raw`(${name}"\s?:\s?")((?:[^"\\]|\\.)+)`,
  String.raw`(${name}"\s?:\s?)(\d+|\[[^\]]*\]?|\{[^}]*\}?)`,
  // JSON within a JSON string, and the notation of `console.log`.
  String.raw`(${name}\\"\s?:\s?\\")((?:(?!\\").)+)`,
  String.raw`(${name}: ')((?:[^'\\]|\\.)+)`,
  // A query string, a form or a cookie.
  String.raw`((?:${name}|signature|session(?:_?id|_data)?|\bsid|[?&]code)=)([^\s&;"'\\]+)`,
  String.raw`(\b(?:cookie|authorization): )([^\n"]+)`,
  String.raw`(\bBearer |/reset-password/)([\w.~+=-]{12,})`,
  String.raw`(://[^\s/:@"]{0,200}:)([^\s/@"]{1,200})(?=@)`,
].map((source) => new RegExp(source, 'gi'));

/**
 * The shortest secret that is redacted wherever it appears. A shorter value would also match ordinary words and ids.
 */
const secretCharactersMin = 8;
const hidden = '[hidden]';

const secretVariable = /key|secret|token|password|credential|webhook/i;

const isDistinctive = (secret: string): boolean => secret.length >= secretCharactersMin && /[^a-z]/.test(secret);

/**
 * The secret values in the environment. URLs are also listed without their query, because reports quote them that way
 * and a webhook's URL is itself a secret.
 */
const secretsOf = (env: Readonly<Record<string, string>>): string[] =>
  Object.entries(env)
    .flatMap(([variable, value]) => (secretVariable.test(variable) ? [value, value.replace(/\?.*/s, '')] : []))
    .filter(isDistinctive);

function mapTexts<T>(value: T, change: (text: string) => string): T {
  return JSON.parse(JSON.stringify(value), (_, each: unknown) => (typeof each === 'string' ? change(each) : each)) as T;
}

/**
 * Copies JSON data without tokens, and without the values whose names mark them as secrets, wherever else they appear.
 */
export function withoutSecrets<T>(data: T, env: Readonly<Record<string, string>> = {}): T {
  const found = new Set(secretsOf(env));
  const hide = (_: string, kept: string, secret: string): string => {
    if (isDistinctive(secret)) found.add(secret);
    return kept + hidden;
  };
  const named = mapTexts(data, (text) => patterns.reduce((rest, each) => rest.replace(each, hide), redactTokens(text)));
  const secrets = [...found].sort((a, b) => b.length - a.length);
  return mapTexts(named, (text) => secrets.reduce((rest, secret) => rest.replaceAll(secret, hidden), text));
}
