/** Recognizes the files that undo a migration. Such a file is skipped only beside the file that it undoes. */

/** Each pattern matches a down file. Its replacements give the keys that the up file may have. */
const TWINS: readonly (readonly [down: RegExp, ...up: string[]])[] = [
  // golang-migrate, sqlx, yoyo, db-migrate, and folders written by hand
  [/([._-])(?:down|rollback|undo|revert)\.sql$/, '$1up.sql', '.sql'],
  // Diesel and Prisma
  [/(^|\/)(?:down|rollback)\.sql$/, '$1up.sql', '$1migration.sql'],
  // Folders of down files
  [/^(?:down|rollback|undo|revert)s?\/(.*?)(?:[._-](?:down|rollback))?\.sql$/, '$1.sql', '$1.up.sql'],
  // golang-migrate, Postgrator and Flyway pair files by their versions alone.
  [/^(\d+)_.*\.down\.sql$/, '$1.up'],
  [/^(\d+)\.undo\..*/, '$1.do'],
  [/^u(\d[\d._]*?)__.*/, 'v$1'],
];
const VERSION_KEY = /^(\d+)_.*(\.up)\.sql$|^(\d+\.do)\..*|^(v\d[\d._]*?)__.*/;
/** A name that some tool would not run on the way up. `3_scale_down.sql` is an ordinary name. */
const DOWN_NAME = /(?:^|\.)(?:down|undo|rollback|revert)\.|^u\d[\d._]*__/i;
const DOWN_WORD = /(?<![a-z])(?:down(?:grade)?|undo|rollback|revert|reverse|backward)(?![a-z])/i;

/** Returns a test for whether a path is the down twin of one of `upPaths`. */
export function createTwinTest(upPaths: readonly string[]): (path: string) => boolean {
  const keys = new Set(
    upPaths.map((path) => path.toLowerCase()).flatMap((path) => [path, path.replace(VERSION_KEY, '$1$2$3$4')]),
  );
  return (path) => {
    const name = path.toLowerCase();
    return TWINS.some(([down, ...ups]) => down.test(name) && ups.some((up) => keys.has(name.replace(down, up))));
  };
}

/** Whether the name has the form of a down file, or says "down" and shares its number with another of `names`. */
export function mayBeDownFile(name: string, names: readonly string[]): boolean {
  if (DOWN_NAME.test(name)) return true;
  if (!DOWN_WORD.test(name) || /\.up\.sql$/i.test(name)) return false;
  const numberOf = (text: string): string | undefined => /\d+(?:[._-]\d+)*/.exec(text)?.[0];
  return names.some((other) => other !== name && numberOf(other) === numberOf(name));
}
