/** Minimal helpers for reading and writing GitHub-flavored Markdown in the docs tests. */

/** HTML tags that the docs may use. GitHub drops unknown tags, and renders placeholders such as `<b>` as markup. */
const ALLOWED_TAGS = /^<(\/?(details|summary|picture|kbd|sub|sup)|br ?\/?|(img|source) [^>]*)>$/;

export function withoutCodeBlocks(page: string): string {
  return page.replace(/^ *```[\s\S]*?^ *```/gm, '');
}

/** Returns the content of the code blocks in these languages, including those inside lists. */
export function extractCodeBlocks(page: string, ...languages: readonly string[]): string[] {
  const blocks = [...page.matchAll(/^ *```(\w*).*\n([\s\S]*?)^ *```/gm)];
  return blocks.flatMap(([, language = '', code = '']) => (languages.includes(language) ? [code] : []));
}

/** Returns each line of a page's code blocks, and each inline code span. */
export function extractCode(page: string): string[] {
  const blocks = [...page.matchAll(/^ *```.*\n([\s\S]*?)^ *```/gm)].flatMap(([, block = '']) =>
    block.replaceAll('\\\n', ' ').split('\n'),
  );
  const spans = [...withoutCodeBlocks(page).matchAll(/`([^`\n]+)`/g)];
  return [...blocks, ...spans.map(([, span = '']) => span)];
}

/** Returns the anchor that GitHub generates for a heading. */
export function toAnchor(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');
}

export function listAnchors(page: string): string[] {
  return [...withoutCodeBlocks(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) => toAnchor(heading));
}

/** Returns the trimmed cells of each row of each table, including header rows. */
export function tableRows(page: string): string[][] {
  const rows = withoutCodeBlocks(page).match(/^\|.*\|$/gm) ?? [];
  return rows.map((row) =>
    row
      .split(/(?<!\\)\|/)
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

/**
 * Returns table rows that have no header or a different cell count than their header. A pipe ends a cell even inside
 * code.
 */
export function findBrokenRows(page: string): string[] {
  const countCells = (row: string) =>
    row
      .trim()
      .replace(/(?<!\\)\|$/, '')
      .split(/(?<!\\)\|/).length;
  return (withoutCodeBlocks(page).match(/(?:^ *\|.*(?:\n|$))+/gm) ?? []).flatMap((table) => {
    const rows = table.trimEnd().split('\n');
    const [header = '', separator = ''] = rows;
    return /^[ |:-]+$/.test(separator) ? rows.filter((row) => countCells(row) !== countCells(header)) : rows;
  });
}

/** Returns text that GitHub would mistake for an HTML tag and drop, such as `<key>` outside code. */
export function findUnescapedTags(page: string): string[] {
  const prose = withoutCodeBlocks(page)
    .replace(/\n\n(?: {4}.*\n+)+/g, '\n\n')
    .replace(/\\[<`]|(`+)(?!`)(?:(?!\n\n)[\s\S])*?(?<!`)\1(?!`)/g, '');
  return (prose.match(/<\/?[a-z][a-z\d-]*(?:\s[^<>]*)?\/?>/gi) ?? []).filter((tag) => !ALLOWED_TAGS.test(tag));
}

/** Formats a table, escaping pipes and angle brackets. Short rows are padded with empty cells. */
export function formatTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const escapeCell = (cell: string) =>
    cell.replace(/`[^`]*`|<(?!br>)/g, (match) => (match === '<' ? '\\<' : match)).replaceAll('|', '\\|');
  const formatRow = (row: readonly string[]) =>
    `|${head.map((_, index) => (row[index] ? ` ${escapeCell(row[index])} |` : '|')).join('')}`;
  return [formatRow(head), `|${'---|'.repeat(head.length)}`, ...rows.map(formatRow)].join('\n');
}
