/** Strings that must not appear in source code, each with an expression that yields it at run time. */
export type Substitutions = readonly (readonly [text: string, expression: string])[];

/** Formats a JSON value as source code. Strings from the service under test are escaped, so they cannot inject code. */
export function toLiteral(value: unknown, substitutions: Substitutions = []): string {
  for (const [text, expression] of substitutions) {
    if (typeof value !== 'string' || !value.includes(text)) continue;
    return value
      .split(text)
      .map((part) => toLiteral(part, substitutions))
      .join(` + ${expression} + `);
  }
  if (typeof value === 'string' && /^[ -&(-[\]-~]*$/.test(value)) return `'${value}'`;
  // Escape U+2028 and U+2029, which would end a line comment that contains the string.
  if (typeof value === 'string')
    return JSON.stringify(value).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  if (Array.isArray(value)) return `[${value.map((each) => toLiteral(each, substitutions)).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const fields = Object.entries(value).map(([key, each]) => toLiteralField(key, each, substitutions));
  return fields.length === 0 ? '{}' : `{ ${fields.join(', ')} }`;
}

export function toLiteralField(key: string, value: unknown, substitutions: Substitutions = []): string {
  return `${/^[a-z_$][\w$]*$/i.test(key) ? key : toLiteral(key)}: ${toLiteral(value, substitutions)}`;
}
