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

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  /** Returns an instrumented wrapper of the file system. */
  instrument(fileSystem: FileSystem): FileSystem {
    return {
      ...fileSystem,
      open: async (path, mode) => {
        const file = await fileSystem.open(path, mode);
        return LOG_SEGMENT.test(basename(path)) ? this.#instrumentFile(file) : file;
      },
    };
  }

  #instrumentFile(file: OpenFile): OpenFile {
    return {
      writeNow: (bytes) => {
        const written = file.writeNow?.(bytes) ?? 0;
        this.logBytesWritten += written;
        return written;
      },
      write: async (bytes, offset, length) => {
        const result = await file.write(bytes, offset, length);
        this.logBytesWritten += result.bytesWritten;
        return result;
      },
      datasync: async () => {
        const startUs = this.#nowUs();
        await file.datasync();
        this.logSyncSeconds.observe((this.#nowUs() - startUs) / 1e6);
      },
      read: (bytes, offset, length, position) => file.read(bytes, offset, length, position),
      sync: () => file.sync(),
      stat: () => file.stat(),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
    };
  }
}
