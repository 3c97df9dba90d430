/** Separates the up section of a migration file from the down section, which undoes it. */
import { tokenize } from '../sql/tokens.ts';

export interface UpSection {
  readonly sql: string;
  /** A comment in `sql` that may or may not begin a down section. */
  readonly ambiguousComment?: string;
}

interface CommentLine {
  readonly offset: number;
  /** The comment without its leading dashes. */
  readonly text: string;
  readonly isBetweenStatements: boolean;
}

/** The markers of dbmate, goose and sql-migrate. In a file that has one, no other comment counts. */
const TOOL_MARKER = /^(?:migrate:|\+goose\s*|\+migrate\s+)(up|down)\b/i;
/** The markers of the `sqlite` package and node-pg-migrate. */
const PLAIN_MARKER = /^(up|down)(?:\s+migration\b|\W*$)/i;
/** The `sqlite` package ends a migration at any comment that begins with "down". Authors also invent their own markers. */
const POSSIBLE_MARKER = /^down\b|^\W*(?:downs?|rollback|undo)\W*$/i;

/** `isGenerated` means that the file belongs to drizzle-kit or Prisma, which run all of it, whatever its comments say. */
export function findUpSection(sql: string, isGenerated: boolean): UpSection {
  const comments = findCommentLines(sql);
  const marker = comments.some(({ text }) => TOOL_MARKER.test(text)) ? TOOL_MARKER : PLAIN_MARKER;
  const directionOf = ({ text }: CommentLine): string | undefined => marker.exec(text)?.[1]?.toLowerCase();
  const hasSections =
    marker === TOOL_MARKER || comments.some((comment) => comment.isBetweenStatements && directionOf(comment) === 'up');
  if (isGenerated && !hasSections) return { sql };
  // The last statement of a section needs no semicolon.
  const candidates = comments.filter(({ isBetweenStatements }) => hasSections || isBetweenStatements);
  const markers = candidates.filter((comment) => directionOf(comment) !== undefined);
  if (marker === PLAIN_MARKER && !markers.some((comment) => directionOf(comment) === 'down')) {
    const ambiguousComment = candidates.find(({ text }) => POSSIBLE_MARKER.test(text))?.text;
    return ambiguousComment === undefined ? { sql } : { sql, ambiguousComment };
  }
  // The down section may come first, and dbmate allows several pairs.
  const upSections = markers.map((comment, index) =>
    directionOf(comment) === 'up' ? sql.slice(comment.offset, markers[index + 1]?.offset) : '',
  );
  return { sql: sql.slice(0, markers[0]?.offset) + upSections.join('') };
}

/** Returns the comments that have a line to themselves, outside strings and parentheses. */
function findCommentLines(sql: string): CommentLine[] {
  const comments: CommentLine[] = [];
  let isBetweenStatements = true;
  let depth = 0;
  const onLineComment = (offset: number): void => {
    const lineEnd = sql.indexOf('\n', offset);
    const line = sql.slice(sql.lastIndexOf('\n', offset) + 1, lineEnd < 0 ? undefined : lineEnd).trim();
    if (depth === 0 && line.startsWith('--'))
      comments.push({ offset, text: line.replace(/^[\s-]*/, ''), isBetweenStatements });
  };
  for (const { value, isQuoted } of tokenize(sql, onLineComment)) {
    isBetweenStatements = !isQuoted && value === ';';
    if (!isQuoted) depth += Number(value === '(') - Number(value === ')');
  }
  return comments;
}
