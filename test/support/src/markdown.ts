/** Reads and writes GitHub's Markdown, as far as the tests of the pages need it. */

/** Tags that pages use on purpose. GitHub drops a tag that it does not know, and shows `<a>` or `<b>` as formatting. */
const MEANT = /^<(\/?(details|summary|picture|kbd|sub|sup)|br ?\/?|(img|source) [^>]*)>$/;

export function withoutBlocks(page: string): string {
  return page.replace(/^ *```[\s\S]*?^ *```/gm, '');
}

/** Code in a page: each line of a block, and each span. */
export function codeOf(page: string): string[] {
  const blocks = [...page.matchAll(/^ *```.*\n([\s\S]*?)^ *```/gm)].flatMap(([, block = '']) =>
    block.replaceAll('\\\n', ' ').split('\n'),
  );
  const spans = [...withoutBlocks(page).matchAll(/`([^`\n]+)`/g)];
  return [...blocks, ...spans.map(([, span = '']) => span)];
}

/** Returns the anchor that GitHub makes of a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');
}

export function anchorsOf(page: string): string[] {
  return [...withoutBlocks(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => anchorOf(heading));
}

/** Counts words as `wc -w` does. */
export function wordsIn(page: string): number {
  return page.match(/\S+/g)?.length ?? 0;
}

/** Returns the trimmed cells of each row of each table, including the heads. */
export function tableRows(page: string): string[][] {
  const rows = withoutBlocks(page).match(/^\|.*\|$/gm) ?? [];
  return rows.map((row) =>
    row
      .split(/(?<!\\)\|/)
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

/** Returns rows that have other cells than the head of their table, or no head. A bar ends a cell even inside code. */
export function brokenRows(page: string): string[] {
  const cells = (row: string) =>
    row
      .trim()
      .replace(/(?<!\\)\|$/, '')
      .split(/(?<!\\)\|/).length;
  return (withoutBlocks(page).match(/(?:^ *\|.*(?:\n|$))+/gm) ?? []).flatMap((table) => {
    const rows = table.trimEnd().split('\n');
    const [head = '', line = ''] = rows;
    return /^[ |:-]+$/.test(line) ? rows.filter((row) => cells(row) !== cells(head)) : rows;
  });
}

/** Returns what GitHub would take for an HTML tag, such as `<key>` outside code. */
export function lostTags(page: string): string[] {
  const prose = withoutBlocks(page)
    .replace(/\n\n(?: {4}.*\n+)+/g, '\n\n')
    .replace(/\\[<`]|(`+)(?!`)(?:(?!\n\n)[\s\S])*?(?<!`)\1(?!`)/g, '');
  return (prose.match(/<\/?[a-z][a-z\d-]*(?:\s[^<>]*)?\/?>/gi) ?? []).filter((tag) => !MEANT.test(tag));
}

/** Writes a table of which GitHub shows everything. Short rows are filled with empty cells. */
export function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const escaped = (cell: string) =>
    cell.replace(/`[^`]*`|<(?!br>)/g, (found) => (found === '<' ? '\\<' : found)).replaceAll('|', '\\|');
  const line = (row: readonly string[]) =>
    `|${head.map((_, at) => (row[at] ? ` ${escaped(row[at])} |` : '|')).join('')}`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}
