/** Splits SQL into statements by the rules of `psql`. */

export interface ScriptStatement {
  /** The statement without its comments and its semicolon. */
  readonly text: string;
  /** The offset of its first token in the script. */
  readonly offset: number;
  /** The rows that follow `COPY … FROM stdin`. */
  readonly copyData?: string;
}

const TOKEN = new RegExp(
  [
    /--.*|\/\*|\\.*/,
    /[eE]'(?:[^'\\]+|\\[\s\S]|'')*'?|'[^']*'?|"[^"]*"?/,
    /\$(?<tag>[\p{L}_][\p{L}\d_]*|)\$[\s\S]*?(?:\$\k<tag>\$|$)/u,
    /[\p{L}_][\p{L}\d_$]*|\s+|[\s\S]/u,
  ]
    .map(({ source }) => source)
    .join('|'),
  'uy',
);
const CREATE_ROUTINE = /^create\s+(?:or\s+replace\s+)?(?:function|procedure)\b/i;
const COPY_FROM_STDIN = /^copy\b.*\bfrom\s+stdin\b/is;

/** Returns the statements of a script. A meta-command such as `\restrict` counts as a statement. */
export function splitStatements(script: string): ScriptStatement[] {
  const statements: ScriptStatement[] = [];
  let [text, offset, depth, position] = ['', 0, 0, 0];
  while (position < script.length) {
    TOKEN.lastIndex = position;
    const [token] = TOKEN.exec(script) as RegExpExecArray;
    if (text === '') offset = position;
    position = token === '/*' ? findCommentEnd(script, position) : position + token.length;
    if (token === '/*' || /^(?:--|\s)/.test(token)) {
      if (text !== '') text += /^\s/.test(token) ? token : ' ';
    } else if (token.startsWith('\\') && text === '') {
      statements.push({ text: token.trimEnd(), offset });
    } else if (token !== ';' || depth > 0) {
      depth += getDepthChange(token, text);
      text += token;
    } else if (text !== '') {
      const copy = COPY_FROM_STDIN.test(text) ? readCopyData(script, position) : null;
      statements.push({ text: text.trimEnd(), offset, ...(copy && { copyData: copy.data }) });
      [text, depth, position] = ['', 0, copy?.end ?? position];
    }
  }
  return text === '' ? statements : [...statements, { text: text.trimEnd(), offset }];
}

/**
 * Returns the token's change in nesting depth. Semicolons inside parentheses or a routine's `BEGIN ATOMIC … END` do not
 * end a statement.
 */
function getDepthChange(token: string, precedingText: string): number {
  if (token === '(' || token === ')') return token === '(' ? 1 : -1;
  if (!/^(?:atomic|case|end)$/i.test(token) || !CREATE_ROUTINE.test(precedingText)) return 0;
  if (/^atomic$/i.test(token)) return /\bbegin\s+$/i.test(precedingText) ? 1 : 0;
  return /^end$/i.test(token) ? -1 : 1;
}

/** Returns the offset after a block comment. Block comments can be nested. */
function findCommentEnd(script: string, start: number): number {
  let depth = 0;
  for (const { 0: delimiter, index } of script.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += delimiter === '/*' ? 1 : -1;
    if (depth === 0) return start + index + delimiter.length;
  }
  return script.length;
}

function readCopyData(script: string, from: number): { readonly data: string; readonly end: number } {
  const start = script.indexOf('\n', from) + 1 || script.length;
  const marker = /(?<=\n)\\\.(?:\r?\n|$)/g;
  marker.lastIndex = start;
  const match = marker.exec(script);
  return { data: script.slice(start, match?.index), end: match === null ? script.length : marker.lastIndex };
}
