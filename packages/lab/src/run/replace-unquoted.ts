const JSON_STRING = /("(?:[^"\\]|\\.)*")/;

/** Applies `replace` to the parts of a sentence outside double quotes, so that users' keys and values stay intact. */
export function replaceUnquoted(sentence: string, replace: (part: string) => string): string {
  return sentence
    .split(JSON_STRING)
    .map((part, index) => (index % 2 === 0 ? replace(part) : part))
    .join('');
}
