/** Reads a nested callback's source for a first guess at its style. A wrong guess fails, and commits nothing. */

const COMMENT_OR_STRING = /(?<!\\)\/\/.*|\/\*[\s\S]*?\*\/|(['"`])(?:\\[\s\S]|(?!\1)[^\\])*\1/g;
const CHAIN = /\.then\(|\bPromise\.all/;
const CHAINED_QUERY = /\.(?:get|run|all|values|execute)\(\)\s*\.then\(/;
const RETURNED_VALUE = /\breturn\b[ \t]*([^\s;}][^;]*)/g;
const ASSIGNMENT = /([\w$]+)\s*=(?![=>])(?=([^;]*))/g;

/** Returns true for a chain of promises, false for a function that returns nothing, and otherwise undefined. */
export function guessIsAsync(callback: (tx: never) => unknown): boolean | undefined {
  const source = String(callback)
    .replace(COMMENT_OR_STRING, (_, quote?: string) => (quote === undefined ? '' : '0'))
    .trimEnd();
  // A bound function shows no source.
  if (source.includes('[native code]')) return undefined;
  const isExpression = !source.endsWith('}');
  const returned = isExpression ? [source] : Array.from(source.matchAll(RETURNED_VALUE), ([, value = '']) => value);
  if (returned.length === 0) return false;
  const chainNames = Array.from(source.matchAll(ASSIGNMENT), ([, name, value = '']) => CHAIN.test(value) && name);
  const isChain = (value: string): boolean => CHAIN.test(value) || chainNames.includes(/^[\w$]*/.exec(value)?.[0]);
  return CHAINED_QUERY.test(source) || returned.some(isChain) || undefined;
}
