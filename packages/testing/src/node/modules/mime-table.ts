const TABLE = /[\\/]node_modules[\\/]mime-(?:db|types)[\\/]/;
/** These packages only read the table. */
const READERS =
  /[\\/]node_modules[\\/](?:accepts|compressible|express|form-data|mime-db|mime-types|send|type-is)[\\/](?!node_modules)/;

/**
 * The table of MIME types takes longer to load than all the rest of Express, so all runs share it if none can change
 * it.
 */
export class MimeTable {
  /** The exports, by importer and specifier. null if the program could change them. */
  #shared: Map<string, unknown> | null = new Map();

  /** Call it before the first run, for each module that a file names. */
  onImport(from: string, file: string): void {
    if (TABLE.test(file) && !READERS.test(from)) this.#shared = null;
  }

  /** Returns the result of `load`, which may be that of an earlier run. */
  share(from: string, specifier: string, load: () => unknown): unknown {
    const isTable = specifier === 'mime-types' || specifier === 'mime-db';
    if (this.#shared === null || !isTable || !READERS.test(from)) return load();
    const key = `${from}\n${specifier}`;
    if (!this.#shared.has(key)) this.#shared.set(key, load());
    return this.#shared.get(key);
  }
}
