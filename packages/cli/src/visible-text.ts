import type { Terminal } from './terminal.ts';

/** Matches terminal control characters and bidirectional text controls, but not newlines or tabs. */
const CONTROL_CHARACTERS = /[^\P{Cc}\n\t]|\p{Bidi_Control}|[\u2028\u2029]/gu;

/** Escapes control characters as in JSON (`\u001b`), because text from a file or a cluster must not control the terminal. */
export function escapeControls(text: string): string {
  return text.replace(CONTROL_CHARACTERS, escapeCharacter);
}

/** Like `escapeControls`, but also escapes line breaks and tabs, so that a name cannot add a row or a column. */
export function escapeSingleLine(text: string): string {
  return escapeControls(text).replace(/[\n\t]/g, escapeCharacter);
}

function escapeCharacter(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/**
 * Wraps a terminal so that it escapes control characters in all text. A coloured string returned by `style` keeps its
 * colour codes, but only if it is printed by the next call to `progress`. `bytes` carries raw keys and values, which
 * only a terminal on stdout gets escaped.
 */
export function withEscaping(terminal: Terminal): Terminal {
  const styledFragments: string[] = [];
  const escapeExceptFragments = (text: string, [first, ...others]: readonly string[]): string => {
    if (first === undefined) return escapeControls(text);
    const parts = text.split(first).map((part) => escapeExceptFragments(part, others));
    return parts.join(first);
  };
  return {
    data: (text) => terminal.data(escapeControls(text)),
    bytes: (bytes) => terminal.bytes(bytes),
    progress: (text) => terminal.progress(escapeExceptFragments(text, styledFragments.splice(0))),
    style: (style, text) => {
      const coloured = terminal.style(style, escapeControls(text));
      styledFragments.push(coloured);
      return coloured;
    },
  };
}
