/** Explains why a handwritten JSON file does not parse. V8's messages name no cause, and not always a position. */
import { messageOf } from '../exit-code.ts';

/** Matches strings too, so that their contents are not mistaken for mistakes. */
const STRING_OR_MISTAKE = /"(?:[^"\\\n]|\\.)*"|(?<comment>\/[/*]|#)|(?<comma>,(?=\s*[\]}]))|(?<quote>')/g;
const CAUSES = {
  comment: 'a comment, which JSON does not allow',
  comma: 'a comma before a closing bracket, which JSON does not allow',
  quote: 'single quotes, but JSON needs double quotes',
};

/** Returns a phrase such as "line 3 has a comment, which JSON does not allow". `error` comes from `JSON.parse(text)`. */
export function explainJsonError(text: string, error: unknown): string {
  const lineAt = (index: number): number => text.slice(0, index).split(/\r\n?|\n/).length;
  for (const { index, groups } of text.matchAll(STRING_OR_MISTAKE)) {
    const [, cause] = Object.entries(CAUSES).find(([name]) => groups?.[name] !== undefined) ?? [];
    if (cause !== undefined) return `line ${lineAt(index)} has ${cause}`;
  }
  return messageOf(error).replace(/\s+/g, ' ');
}
