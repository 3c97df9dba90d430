/** Splits SQL into tokens and statements by the rules of `psql`. */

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
    /[eE]'(?:[^'\\]+|\\[\s\S]|'')*'?|'[^']*(?:''[^']*)*'?|"[^"]*(?:""[^"]*)*"?/,
    /\$(?<tag>[\p{L}_][\p{L}\d_]*|)\$[\s\S]*?(?:\$\k<tag>\$|$)/u,
    /[\p{L}_][\p{L}\d_$]*|\s+|[\s\S]/u,
  ]
    .map(({ source }) => source)
    .join('|'),
  'uy',
);
const CREATE_ROUTINE = /^create\s+(?:or\s+replace\s+)?(?:function|procedure)\b/i;
const FROM_STDIN = /\bfrom stdin\b/;
const STRING_OPENER = /^(?:[eE]?'|\$[^$]*\$)/;
/** The words that the analyses of masked SQL look for, and that a quoted identifier must not be mistaken for. */
const KEYWORDS = new Set(
  `begin commit concurrently conflict deferrable delete do end execute for from hold insert into listen merge notify
   nowait offset returning select set share stdin table temp temporary update values where`.split(/\s+/),
);

/** Returns the token at `start` and the offset after it. A comment is returned as one space. */
function readToken(sql: string, start: number): { readonly token: string; readonly end: number } {
  TOKEN.lastIndex = start;
  const [token] = TOKEN.exec(sql) as RegExpExecArray;
  if (token === '/*') return { token: ' ', end: findCommentEnd(sql, start) };
  return { token: token.startsWith('--') ? ' ' : token, end: start + token.length };
}

/** Returns all tokens, including whitespace. A string literal or quoted identifier is one token. */
export function tokenize(sql: string): string[] {
  const tokens: string[] = [];
  for (let position = 0; position < sql.length;) {
    const { token, end } = readToken(sql, position);
    tokens.push(token);
    position = end;
  }
  return tokens;
}

/** Returns the name that an identifier token denotes. */
export function parseIdentifier(token: string): string {
  return token.startsWith('"') ? token.slice(1, -1).replaceAll('""', '"') : token.toLowerCase();
}

/** Returns the content of a string literal, or null for any other token. Backslash escapes are not decoded. */
function parseString(token: string): string | null {
  const [opener] = STRING_OPENER.exec(token) ?? [];
  if (opener === undefined) return null;
  if (opener.startsWith('$')) return token.slice(opener.length, -opener.length);
  return token.slice(opener.length, -1).replaceAll("''", "'");
}

/**
 * Returns SQL in which a search for keywords cannot match data: lower case, with single spaces, without comments, and
 * with empty strings. Each quoted identifier becomes one word that is not a keyword.
 */
export function maskSql(sql: string, maskString: (content: string) => string = () => "''"): string {
  const tokens = tokenize(sql).map((token) => {
    const content = parseString(token);
    if (content !== null) return maskString(content);
    if (!token.startsWith('"')) return token;
    const name = parseIdentifier(token).replace(/\W/g, '_');
    return ` ${name}${KEYWORDS.has(name.toLowerCase()) ? '_' : ''} `;
  });
  return tokens
    .join('')
    .replace(/\s+/g, ' ')
    .replace(/(?<=[.(]) | (?=[.)])/g, '')
    .trim()
    .toLowerCase();
}

/**
 * Masks each statement, but keeps the strings that are code, between semicolons: the body of a routine or `DO` block,
 * and the strings in a body that uses `EXECUTE`.
 */
export function maskStatements(sql: string): string[] {
  const maskBody = (body: string): string => {
    const code = maskSql(body);
    return `; ${/\bexecute\b/.test(code) ? maskSql(body, maskBody) : code};`;
  };
  return splitStatements(sql).map(({ text }) => (hasBody(text) ? maskSql(text, maskBody) : maskSql(text)));
}

/** Whether a statement from `splitStatements` is a `DO` block or defines a routine. */
export function hasBody(statement: string): boolean {
  return /^do\b/i.test(statement) || CREATE_ROUTINE.test(statement);
}

/** Returns SQL on one line, with `?` for each string and number, so that all executions of a statement look alike. */
export function fingerprintSql(sql: string): string {
  const tokens = tokenize(sql).map((token) => (STRING_OPENER.test(token) ? '?' : token));
  return tokens
    .join('')
    .replace(/(?<![\w$])\d+/g, '?')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Returns the statements of a script. A meta-command such as `\restrict` counts as a statement. */
export function splitStatements(script: string): ScriptStatement[] {
  const statements: ScriptStatement[] = [];
  let [text, offset, depth, position] = ['', 0, 0, 0];
  while (position < script.length) {
    const { token, end } = readToken(script, position);
    if (text === '') offset = position;
    position = end;
    if (/^\s/.test(token)) {
      if (text !== '') text += token;
    } else if (token.startsWith('\\') && text === '') {
      statements.push({ text: token.trimEnd(), offset });
    } else if (token !== ';' || depth > 0) {
      depth += getDepthChange(token, text);
      text += token;
    } else if (text !== '') {
      const copy = /^copy\b/i.test(text) && FROM_STDIN.test(maskSql(text)) ? readCopyData(script, position) : null;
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
