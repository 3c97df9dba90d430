/** Separates the up section of a migration file from the down section, which undoes it. */
import { splitStatements, tokenize } from '../sql/tokens.ts';

export interface UpSection {
  readonly sql: string;
  /** Why the migration must not run, with the remedy. It continues the sentence "The migration NAME failed: ". */
  readonly refusal?: string | undefined;
}

export interface ParsedFile extends UpSection {
  /** The text of the file's first marker, by which its tool is recognized. */
  readonly marker?: string | undefined;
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
/** The markers of the `sqlite` package alone. */
const BARE_MARKER = /^(?:up|down)\W*$/i;
/** The markers of dbmate and sql-migrate, which allow several up sections. */
const REPEATABLE_MARKER = /^\+?migrate\b/i;
/** The `sqlite` package ends a migration at any comment that begins with "down". Authors also invent their own markers. */
const POSSIBLE_MARKER = /^down\b|^\W*(?:downs?|rollback|undo|(?:goose|migrate)\W*down)\W*$/i;

/** `isGenerated` means that the file belongs to drizzle-kit or Prisma, which run all of it, whatever its comments say. */
export function findUpSection(sql: string, isGenerated: boolean): ParsedFile {
  const comments = findCommentLines(sql);
  const pattern = comments.some(({ text }) => TOOL_MARKER.test(text)) ? TOOL_MARKER : PLAIN_MARKER;
  const directionOf = ({ text }: CommentLine): string | undefined => pattern.exec(text)?.[1]?.toLowerCase();
  const hasSections =
    pattern === TOOL_MARKER || comments.some((comment) => comment.isBetweenStatements && directionOf(comment) === 'up');
  if (isGenerated && !hasSections) return { sql };
  // The last statement of a section needs no semicolon.
  const candidates = comments.filter(({ isBetweenStatements }) => hasSections || isBetweenStatements);
  const markers = candidates.filter((comment) => directionOf(comment) !== undefined);
  const marker = markers.find(({ text }) => hasSections || BARE_MARKER.test(text))?.text;
  const preamble = sql.slice(0, markers[0]?.offset);
  const refusal = isGenerated ? undefined : checkPreamble(preamble, marker);
  const firstDown = markers.find((comment) => directionOf(comment) === 'down');
  if (pattern === PLAIN_MARKER && firstDown === undefined)
    return { sql, marker, refusal: refusal ?? checkComments(candidates, POSSIBLE_MARKER) };
  // The down section may come first, and dbmate allows several pairs.
  const upSections = markers.map((comment, index) =>
    directionOf(comment) === 'up' ? sql.slice(comment.offset, markers[index + 1]?.offset) : '',
  );
  const upSql = preamble + upSections.join('');
  if (isGenerated && pattern === PLAIN_MARKER) return { sql: upSql, refusal: checkGenerated(sql, upSql) };
  const upComments = candidates.filter(({ offset }) => offset < (firstDown?.offset ?? 0));
  return {
    sql: upSql,
    marker,
    refusal:
      refusal ??
      checkRepeatedUp(markers.map(directionOf), marker) ??
      (BARE_MARKER.test(marker ?? '') ? checkComments(upComments, /^down\b/i) : undefined),
  };
}

/** Only the `sqlite` package runs what precedes its marker. The other tools ignore it, or fail. */
function checkPreamble(preamble: string, marker: string | undefined): string | undefined {
  if (marker === undefined || BARE_MARKER.test(marker) || splitStatements(preamble).length === 0) return undefined;
  return `the tool that reads ${JSON.stringify(marker)} does not run the SQL before that marker. Move it into the up section, or delete it.`;
}

function checkGenerated(sql: string, upSql: string): string | undefined {
  if (splitStatements(sql).length === splitStatements(upSql).length) return undefined;
  return 'drizzle-kit and Prisma would also run the SQL below its down comment. Delete that SQL, or reword the comment.';
}

function checkRepeatedUp(directions: readonly (string | undefined)[], marker = ''): string | undefined {
  if (REPEATABLE_MARKER.test(marker) || !/up.*down.*up/.test(directions.join())) return undefined;
  return 'a second up marker follows its down section, and its tool would not run what follows. Merge the up sections, or reword the comment.';
}

function checkComments(comments: readonly CommentLine[], possibleMarker: RegExp): string | undefined {
  const comment = comments.find(({ text }) => possibleMarker.test(text));
  if (comment === undefined) return undefined;
  return `the comment ${JSON.stringify(comment.text)} may begin a down section. If it does, change it to "-- Down". Otherwise reword it.`;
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
