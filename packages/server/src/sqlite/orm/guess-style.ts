/** Reads a nested callback's source for a first guess at its style. A wrong guess fails, and commits nothing. */

const COMMENT_OR_STRING = /\/\/.*|\/\*[\s\S]*?\*\/|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"/g;
/** The start of an arrow function whose body is one expression. */
const EXPRESSION_BODY = /^[^{]*?=>\s*(?=[^\s{])/;
const CHAINED_QUERY = /\.(?:get|run|all|values|execute)\(\)\s*\.then\(/;
const RETURNED_CHAIN = /\breturn\b[^;]*?(?:\.then\(|\bPromise\.all)/;

/** Returns true for a chain of promises, false for a function that returns nothing, and otherwise undefined. */
export function guessIsAsync(callback: (tx: never) => unknown): boolean | undefined {
  const source = String(callback).replace(COMMENT_OR_STRING, '').replace(EXPRESSION_BODY, 'return ');
  if (CHAINED_QUERY.test(source) || RETURNED_CHAIN.test(source)) return true;
  // A bound function shows no source.
  return /\breturn\b|\[native code\]/.test(source) ? undefined : false;
}
