/** Formats a JSON value as source code. Strings from the service under test are escaped, so they cannot inject code. */
export function toLiteral(value: unknown): string {
  if (typeof value === 'string' && /^[ -&(-[\]-~]*$/.test(value)) return `'${value}'`;
  // Escape U+2028 and U+2029, which would end a line comment that contains the string.
  if (typeof value === 'string')
    return JSON.stringify(value).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  if (Array.isArray(value)) return `[${value.map(toLiteral).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const fields = Object.entries(value).map(([key, each]) => toLiteralField(key, each));
  return fields.length === 0 ? '{}' : `{ ${fields.join(', ')} }`;
}

export function toLiteralField(key: string, value: unknown): string {
  return `${/^[a-z_$][\w$]*$/i.test(key) ? key : toLiteral(key)}: ${toLiteral(value)}`;
}
