import { expect, test } from 'vitest';
import { explainJsonError } from './json-syntax.ts';

function explain(text: string): string {
  try {
    return `parsed ${JSON.parse(text)}`;
  } catch (error) {
    return explainJsonError(text, error);
  }
}

test.each([
  ['{\n  "url": "http://a/#,]",\n  // note\n  "b": 1\n}', 'line 3 has a comment'],
  ['{ "a": "\\"//" /* note */ }', 'line 1 has a comment'],
  ['# note\n{}', 'line 1 has a comment'],
  ['{\r\n  "a": 1,\r\n}', 'line 2 has a comma before a closing bracket'],
  ['{\n  "a": [\n    1,\n  ]\n}', 'line 3 has a comma before a closing bracket'],
  [`{\n  "it's": 1,\n  'a': 1\n}`, 'line 3 has single quotes'],
  ['{\n  "a": 1\n  "b": 2\n}', 'line 3'],
])('names the line and the cause of the mistake in %j', (text, expected) => {
  expect(explain(text)).toContain(expected);
});
