/**
 * The rules of the tools that write a flat folder of `.sql` files. Polder follows a tool's order, and refuses a file
 * that the tool would skip or run differently.
 */
import { tokenize } from '../sql/tokens.ts';
import { compareText, compareVersions } from './order.ts';
import type { ParsedFile } from './sections.ts';

export interface SqlFile extends ParsedFile {
  /** The name in the folder, with its suffix. */
  readonly fileName: string;
}

export interface Tool {
  readonly name: string;
  /** Matches the marker or the name of a file that this tool has written. */
  readonly signature: RegExp;
  /** The files that the tool runs exactly once. */
  readonly files: RegExp;
  readonly example: string;
  /** Orders file names. A result of 0 is a duplicate version, at which the tool fails. Default: natural order. */
  readonly compare?: (a: string, b: string) => number;
  /** Returns a refusal if the tool changes the SQL before it runs it. */
  readonly checkSql?: (sql: string) => string | undefined;
  /** Whether the tool is known to skip subfolders. */
  readonly skipsSubfolders?: boolean;
  /** The files that the tool also runs from subfolders. */
  readonly filesInSubfolders?: RegExp;
}

const TOOLS: readonly Tool[] = [
  {
    name: 'goose',
    signature: /^\+goose/i,
    files: /^0*[1-9]\d*_.*\.sql$/,
    example: '1_users.sql',
    compare: (a, b) => compareVersions(a, b, /^\d+/),
    checkSql: checkEnvsub,
    skipsSubfolders: true,
  },
  {
    name: 'dbmate',
    signature: /^migrate:/i,
    files: /^\d.*\.sql$/,
    example: '1_users.sql',
    compare: compareText,
    skipsSubfolders: true,
  },
  {
    name: 'sql-migrate',
    signature: /^\+migrate/i,
    files: /\.sql$/,
    example: '1_users.sql',
    compare: (a, b) => compareVersions(a, b, /^\d+/) || compareText(a, b),
    checkSql: checkCommentsInStrings,
    skipsSubfolders: true,
  },
  {
    name: 'Flyway',
    signature: /^V\d[\d._]*__/,
    files: /^V\d[\d._]*(?:__.*)?\.sql$/,
    example: 'V1__users.sql',
    compare: (a, b) => compareVersions(a, b, /(?<=^[UV])\d+(?:[._]\d+)*/),
    checkSql: checkPlaceholders,
    filesInSubfolders: /^(?:V\d[\d._]*(?:__.*)?|R__.*)\.sql$/,
  },
  // node-pg-migrate, the `sqlite` package, golang-migrate and Postgrator, whose forms people also write by hand.
  {
    name: 'the tool of this folder',
    signature: /^(?:up|down)(?:\s+migration\b|\W*$)|^\d.*\.(?:up|do)\.(?:.*\.)?sql$/i,
    files: /^\d/,
    example: '1_users.sql',
  },
];

/** Returns the tool that has written one of the files, or undefined for plain SQL. */
export function findTool(files: readonly SqlFile[]): Tool | undefined {
  return TOOLS.find((tool) =>
    files.some(
      ({ fileName, marker = '' }) =>
        tool.files.test(fileName) && (tool.signature.test(marker) || tool.signature.test(fileName)),
    ),
  );
}

/** Returns a refusal if `tool` would not run the file as it stands. `files` has the whole folder, in order. */
export function checkFile(tool: Tool | undefined, file: SqlFile, files: readonly SqlFile[]): string | undefined {
  const { fileName, sql, marker = '' } = file;
  const index = files.indexOf(file);
  if (tool !== undefined && !tool.files.test(fileName))
    return `${tool.name} does not run ${fileName} as a versioned migration. Name it like ${tool.example}, or move it out of the folder.`;
  const previous = files[index - 1]?.fileName ?? '';
  if (tool?.files.test(previous) && tool.compare?.(previous, fileName) === 0)
    return `it has the version of ${previous}, which ${tool.name} does not allow. Renumber it.`;
  const author = TOOLS.find(({ signature }) => signature.test(marker));
  return (author?.checkSql ?? tool?.checkSql)?.(sql) ?? checkDependencies(sql, files.slice(index + 1));
}

/** Polder does not substitute, because the result would depend on which member runs the migration. */
function checkEnvsub(sql: string): string | undefined {
  let isOn = false;
  for (const line of sql.split('\n')) {
    const setting = /^\s*--\s*\+goose\s*envsub\s+(on|off)\b/i.exec(line)?.[1];
    if (setting !== undefined) isOn = setting.toLowerCase() === 'on';
    if (isOn && /^(?!\s*--).*\$/.test(line))
      return `goose would substitute environment variables in ${JSON.stringify(line.trim())}. Write out the values, and remove ENVSUB ON.`;
  }
  return undefined;
}

function checkPlaceholders(sql: string): string | undefined {
  const placeholder = /\$\{[^}\n]+\}/.exec(sql)?.[0];
  return placeholder && `Flyway would substitute the placeholder ${placeholder}. Write out its value.`;
}

function checkCommentsInStrings(sql: string): string | undefined {
  if (![...tokenize(sql)].some(({ value }) => value.includes('\n-- '))) return undefined;
  return 'sql-migrate would drop the lines of a string that begin with "-- ". Delete them, or split the string before the dashes.';
}

/** yoyo runs a migration after those that its comment `-- depends:` names. */
function checkDependencies(sql: string, laterFiles: readonly SqlFile[]): string | undefined {
  const dependencies = [...sql.matchAll(/^\s*--\s*depends\s*:(.*)/gim)].flatMap(([, names = '']) => names.split(/\s+/));
  const later = laterFiles.find(({ fileName }) => dependencies.some((name) => fileName === `${name}.sql`));
  return later && `it depends on ${later.fileName}, which comes later. Renumber one of them.`;
}
