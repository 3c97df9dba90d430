import { basename } from 'node:path';
import { DISK_BUCKETS, Histogram } from '../metrics/histogram.ts';
import type { FileSystem, OpenFile } from '../storage/disk/file-system.ts';

/** File names of log segments. */
const LOG_SEGMENT = /\.wal$/;

/** Measures the log's writes and syncs. */
export class DiskMeter {
  readonly logSyncSeconds = new Histogram(DISK_BUCKETS);
  logBytesWritten = 0;
  readonly #nowUs: () => number;
  readonly #runningSyncs = new Set<{ readonly startUs: number }>();
  #latestSyncUs = 0;
  #hasSynced = false;

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  /** Returns how long a sync takes at present, or null if none has run since the last call. */
  takeSyncMs(): number | null {
    const [oldest] = this.#runningSyncs;
    if (oldest === undefined && !this.#hasSynced) return null;
    this.#hasSynced = false;
    return Math.max(this.#latestSyncUs, oldest === undefined ? 0 : this.#nowUs() - oldest.startUs) / 1_000;
  }

  /** Returns an instrumented wrapper of the file system. Without `hasMetrics`, its log counts only for `takeSyncMs`. */
  instrument(fileSystem: FileSystem, hasMetrics = true): FileSystem {
    return {
      ...fileSystem,
      open: async (path, mode) => {
        const file = await fileSystem.open(path, mode);
        return LOG_SEGMENT.test(basename(path)) ? this.#instrumentFile(file, hasMetrics) : file;
      },
    };
  }

  #instrumentFile(file: OpenFile, hasMetrics: boolean): OpenFile {
    return {
      writeNow: (bytes) => {
        const written = file.writeNow?.(bytes) ?? 0;
        if (hasMetrics) this.logBytesWritten += written;
        return written;
      },
      write: async (bytes, offset, length) => {
        const result = await file.write(bytes, offset, length);
        if (hasMetrics) this.logBytesWritten += result.bytesWritten;
        return result;
      },
      datasync: async () => {
        const sync = { startUs: this.#nowUs() };
        this.#runningSyncs.add(sync);
        try {
          await file.datasync();
        } finally {
          this.#runningSyncs.delete(sync);
        }
        this.#latestSyncUs = this.#nowUs() - sync.startUs;
        this.#hasSynced = true;
        if (hasMetrics) this.logSyncSeconds.observe(this.#latestSyncUs / 1e6);
      },
      read: (bytes, offset, length, position) => file.read(bytes, offset, length, position),
      sync: () => file.sync(),
      stat: () => file.stat(),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
    };
  }
}
