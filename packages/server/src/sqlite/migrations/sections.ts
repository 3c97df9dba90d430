/** Separates the up section of a migration file from the down section, which undoes it. */
import { splitStatements, tokenize } from '../sql/tokens.ts';

export interface UpSection {
  readonly sql: string;
  /** Why the migration must not run, with the remedy. It continues the sentence "The migration NAME is refused: ". */
  readonly refusal?: string | undefined;
  /** Why the migration runs only if the option `files` says so, with the other remedies. */
  readonly doubt?: string | undefined;
}

export interface ParsedFile extends UpSection {
  /** The text of the file's first marker, by which its tool is recognized. */
  readonly marker?: string | undefined;
}

/**
 * How a folder's layout treats a file: it may have `sections`, or it runs `whole` because down migrations have their own
 * files, or it is `generated` by drizzle-kit or Prisma, which have no down migrations.
 */
export type FileKind = 'sections' | 'whole' | 'generated';

interface CommentLine {
  readonly offset: number;
  /** The comment without its leading dashes. */
  readonly text: string;
  readonly isBetweenStatements: boolean;
  /** The number of SQL tokens before the comment. */
  readonly position: number;
}

/** The markers of dbmate, goose and sql-migrate. In a file that has one, no other comment counts. */
const TOOL_MARKER = /^(?:migrate:|\+goose\s*|\+migrate\s+)(up|down)\b/i;
/** The markers of the `sqlite` package and node-pg-migrate. */
const PLAIN_MARKER = /^(up|down)(?:\s+migration\b|\W*$)/i;
/** The markers of the `sqlite` package alone. */
const BARE_MARKER = /^(?:up|down)\W*$/i;
/** The end of a marker that is no sentence: only options and decoration follow it. */
const EXACT_END = /^\S*\s*(?:up|down)(?:\s+(?:migration|notransaction|transaction:\w+))?\W*$/i;
/** The markers of dbmate and sql-migrate, which allow several up sections. */
const REPEATABLE_MARKER = /^\+?migrate\b/i;
/** A comment that says little more than "down", as the markers of unknown tools do. The last form is tern's. */
const UNKNOWN_MARKER =
  /^\W*(?:(?:[+@!]\w+|\w+:|goose|migrate|migration|begin|to)[\W_]*)?(?:downs?|downgrade|roll ?back|undo|revert|reverse|backwards?)(?:\s+(?:migration|section|script|sql))?\W*$|^create above \/ drop below/i;

/** Returns the SQL to run. No statement is left out unless an exact marker says so. */
export function findUpSection(sql: string, kind: FileKind): ParsedFile {
  const { comments, tokenCount } = findCommentLines(sql);
  const pattern = comments.some(({ text }) => TOOL_MARKER.test(text)) ? TOOL_MARKER : PLAIN_MARKER;
  const directionOf = ({ text }: CommentLine): string | undefined => pattern.exec(text)?.[1]?.toLowerCase();
  const hasSections =
    pattern === TOOL_MARKER || comments.some((comment) => comment.isBetweenStatements && directionOf(comment) === 'up');
  if (kind === 'generated' && !hasSections) return { sql };
  // The last statement of a section needs no semicolon. In a file that runs whole, a header is never a marker.
  const candidates = comments
    .filter(({ isBetweenStatements }) => hasSections || isBetweenStatements)
    .filter(({ position }) => kind !== 'whole' || pattern === TOOL_MARKER || position > 0);
  const markers = candidates.filter((comment) => directionOf(comment) !== undefined);
  const marker = markers.find(({ text }) => hasSections || BARE_MARKER.test(text))?.text;
  const preamble = sql.slice(0, markers[0]?.offset);
  // The down section may come first, and dbmate allows several pairs.
  const upSections = markers.map((comment, index) =>
    directionOf(comment) === 'up' ? sql.slice(comment.offset, markers[index + 1]?.offset) : '',
  );
  const upSql = preamble + upSections.join('');
  const mayDrop =
    pattern === TOOL_MARKER || (kind === 'sections' && marker !== undefined && splitStatements(upSql).length > 0);
  const doubtfulMarker = markers.find(
    (comment, index) =>
      directionOf(comment) === 'down' &&
      comment.position < (markers[index + 1]?.position ?? tokenCount) &&
      !(mayDrop && (hasSections ? EXACT_END.test(comment.text) : standsAlone(comment, comments))),
  );
  if (kind === 'generated') return { sql: upSql, refusal: explainDoubt(doubtfulMarker, kind) };
  const upEnd = markers.find((comment) => directionOf(comment) === 'down')?.position ?? tokenCount;
  const lookalike = candidates.find(
    (comment) => pattern === PLAIN_MARKER && comment.position < upEnd && resemblesMarker(comment, kind),
  );
  const refusal =
    explainDoubt(doubtfulMarker, kind) ??
    (kind === 'whole' && pattern === PLAIN_MARKER ? undefined : checkPreamble(preamble, marker)) ??
    checkRepeatedUp(markers.map(directionOf), marker);
  return { sql: upSql, marker, refusal, doubt: explainDoubt(lookalike, kind) };
}

/** Returns the whole file, and its text before each comment that may be a down marker. Releases have chosen differently. */
export function listPossibleUpSections(sql: string): string[] {
  const markers = sql.matchAll(/--[\s-]*(?:migrate:|\+goose\s*|\+migrate\s+)?down\b/gi);
  return [sql, ...[...markers].map(({ index }) => sql.slice(0, index))];
}

/** Without an up marker, "down" could be the last word of a wrapped sentence, or a heading. */
function standsAlone({ text, position, offset }: CommentLine, comments: readonly CommentLine[]): boolean {
  const isProse = (other: CommentLine): boolean =>
    other.position === position && other.offset < offset && /\w$/.test(other.text);
  return /^down[\s-]*$/i.test(text) && !comments.some(isProse);
}

function resemblesMarker({ text, position }: CommentLine, kind: FileKind): boolean {
  // The `sqlite` package ends a migration at any comment that begins with "down".
  if (kind === 'sections' && /^down\b/i.test(text)) return true;
  // In a header, "Rollback SQL:" introduces further comments.
  return UNKNOWN_MARKER.test(text) && (position > 0 || !text.endsWith(':'));
}

function explainDoubt(comment: CommentLine | undefined, kind: FileKind): string | undefined {
  if (comment === undefined) return undefined;
  const problem = `the comment ${JSON.stringify(comment.text)} may begin a down section`;
  return kind === 'sections'
    ? `${problem}. If it does, delete the SQL below it, or mark the sections with "-- Up" and "-- Down". Otherwise reword it.`
    : `${problem}, but the tool of this folder would also run the SQL below it. Delete that SQL, or reword the comment.`;
}

/** Only the `sqlite` package runs what precedes its marker. The other tools ignore it, or fail. */
function checkPreamble(preamble: string, marker: string | undefined): string | undefined {
  if (marker === undefined || BARE_MARKER.test(marker) || splitStatements(preamble).length === 0) return undefined;
  return `the tool that reads ${JSON.stringify(marker)} does not run the SQL before that marker. Move it into the up section, or delete it.`;
}

function checkRepeatedUp(directions: readonly (string | undefined)[], marker = ''): string | undefined {
  if (REPEATABLE_MARKER.test(marker) || !/up.*down.*up/.test(directions.join())) return undefined;
  return 'a second up marker follows its down section, and its tool would not run what follows. Merge the up sections, or reword the comment.';
}

/** Returns the comments that begin a line, outside strings and parentheses. */
function findCommentLines(sql: string): { comments: CommentLine[]; tokenCount: number } {
  const comments: CommentLine[] = [];
  let isBetweenStatements = true;
  let depth = 0;
  let position = 0;
  const onComment = (offset: number): void => {
    let lineStart = offset;
    while (sql[lineStart - 1] === ' ' || sql[lineStart - 1] === '\t') lineStart--;
    if (depth !== 0 || (lineStart > 0 && sql[lineStart - 1] !== '\n')) return;
    const lineEnd = sql.indexOf('\n', offset);
    const line = sql.slice(offset, lineEnd < 0 ? undefined : lineEnd).trim();
    // A block that goes on holds its own text, such as SQL that is commented out.
    if (line.startsWith('--') || line.endsWith('*/'))
      comments.push({ offset, text: line.replace(/^[\s-]*/, ''), isBetweenStatements, position });
  };
  for (const { value, isQuoted } of tokenize(sql, onComment)) {
    isBetweenStatements = !isQuoted && value === ';';
    if (!isBetweenStatements) position++;
    if (!isQuoted) depth += Number(value === '(') - Number(value === ')');
  }
  return { comments, tokenCount: position };
}
