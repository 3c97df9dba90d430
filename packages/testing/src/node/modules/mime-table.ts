const TABLE = /[\\/]node_modules[\\/]mime-(?:db|types)[\\/]/;
/** These packages only read the table. */
const READERS =
  /[\\/]node_modules[\\/](?:accepts|compressible|express|form-data|mime-db|mime-types|send|type-is)[\\/](?!node_modules)/;

/**
 * Shares the MIME type table between runs, as long as no module could modify it. It takes longer to load than the rest
 * of Express.
 */
export class MimeTable {
  /** The cached exports, by importer and specifier, or null if the program could modify them. */
  #shared: Map<string, unknown> | null = new Map();

  /** Must be called for each static import before the first run. */
  onImport(from: string, file: string): void {
    if (TABLE.test(file) && !READERS.test(from)) this.#shared = null;
  }

  /** Calls `load`, or returns its cached result from an earlier run. */
  share(from: string, specifier: string, load: () => unknown): unknown {
    const isTable = specifier === 'mime-types' || specifier === 'mime-db';
    if (this.#shared === null || !isTable || !READERS.test(from)) return load();
    const key = `${from}\n${specifier}`;
    if (!this.#shared.has(key)) this.#shared.set(key, load());
    return this.#shared.get(key);
  }
}
