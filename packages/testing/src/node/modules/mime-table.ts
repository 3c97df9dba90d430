const MIME_PACKAGES = /[\\/]node_modules[\\/]mime-(?:db|types)[\\/]/;
/** Packages that are known to read the MIME table without modifying it. */
const READ_ONLY_IMPORTERS =
  /[\\/]node_modules[\\/](?:accepts|compressible|express|form-data|mime-db|mime-types|send|type-is)[\\/](?!node_modules)/;

/**
 * Shares the MIME type table between runs, provided that no module could modify it. The table takes longer to load than
 * the rest of Express.
 */
export class MimeTableCache {
  /**
   * The cached exports, keyed by importer and specifier. Null if the program might modify the table, in which case
   * nothing is cached.
   */
  #cache: Map<string, unknown> | null = new Map();

  /** Must be called for each static import before the first run. */
  onImport(importer: string, file: string): void {
    if (MIME_PACKAGES.test(file) && !READ_ONLY_IMPORTERS.test(importer)) this.#cache = null;
  }

  /** Calls `load`, or returns its cached result from an earlier run. */
  loadCached(importer: string, specifier: string, load: () => unknown): unknown {
    const isTable = specifier === 'mime-types' || specifier === 'mime-db';
    if (this.#cache === null || !isTable || !READ_ONLY_IMPORTERS.test(importer)) return load();
    const key = `${importer}\n${specifier}`;
    if (!this.#cache.has(key)) this.#cache.set(key, load());
    return this.#cache.get(key);
  }
}
