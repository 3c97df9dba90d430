/** Recognizes the files that undo a migration. */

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
/** A name that never runs, even without its twin. `3_scale_down.sql` is an ordinary name. */
const DOWN_NAME = /(?:^|\.)(?:down(?:\.\d+)?|rollback)\.sql$|\.undo\.|^u[\d._]+__/i;
/** Such names that refinery, Postgrator or golang-migrate would run, and the numbered parts of Ragtime. */
const DISPUTED_NAME = /^u\d[\d._]*__|^\d+\.do\.|\.up\.sql$|\.down\.\d+\.sql$/i;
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

export function hasDownName(name: string): boolean {
  return DOWN_NAME.test(name);
}

/** Whether the tools disagree about a file that has a down name, but no twin. */
export function isDisputed(name: string): boolean {
  return DISPUTED_NAME.test(name);
}

/** Whether the name says "down", and has the form of a down file or shares its number with another of `names`. */
export function mayBeDownFile(name: string, names: readonly string[]): boolean {
  if (/(?:^|\.)(?:down|undo|rollback|revert)\./i.test(name)) return true;
  if (!DOWN_WORD.test(name) || /\.up\.sql$/i.test(name)) return false;
  const numberOf = (text: string): string | undefined => /\d+(?:[._-]\d+)*/.exec(text)?.[0];
  return names.some((other) => other !== name && numberOf(other) === numberOf(name));
}
