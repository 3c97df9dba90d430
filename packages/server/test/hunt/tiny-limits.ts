/** Shrinks a member's buffers, windows and pages, so that a small workload reaches their limits. */
import { WATCH_LIMITS } from '@polder/core/kv/internal';
import { REGISTER_LIMITS } from '@polder/core/registers/internal';
import { ServerStream } from '../../src/api/grpc/http2/stream.ts';
import { oracle } from './current-oracle.ts';
import { wrapMethod } from './wrap-method.ts';

const drawCount = (max) => 1 + oracle.draw(max);

/** Each function changes this process, or the `MemberEnvironment` of its members. */
export const TINY_LIMITS = {
  watchPages() {
    WATCH_LIMITS.recent.changes = 1 + drawCount(8);
    Object.assign(WATCH_LIMITS.piece, { events: drawCount(3), searched: drawCount(40) });
    Object.assign(WATCH_LIMITS.places, { all: 64, each: 8 });
  },

  registerPages() {
    Object.assign(REGISTER_LIMITS, { hints: drawCount(4), pageVersions: drawCount(4), pageKeys: drawCount(8) });
  },

  snapshotWindow(environment) {
    const snapshots = { chunkBytes: 2_048 << oracle.draw(4), windowChunks: drawCount(3) };
    environment.sizes = { ...environment.sizes, snapshots };
  },

  /** A response stream is often full, as if its client read slowly. */
  sendBuffers() {
    const readers = new WeakMap();
    wrapMethod(ServerStream.prototype, 'read', function (read, reader) {
      readers.set(this, reader);
      read();
    });
    wrapMethod(ServerStream.prototype, 'write', function (write) {
      const hasRoom = write();
      if (!hasRoom || oracle.isHealed || oracle.draw(4) > 0) return hasRoom;
      const drain = () => {
        if (this.isClosed) return;
        polder.reached('a stream meets backpressure');
        readers.get(this).onDrain();
      };
      setTimeout(drain, oracle.draw(150));
      return false;
    });
  },

  /** The disk often takes only a part of a write, as POSIX allows. */
  diskWrites({ fileSystem }) {
    const shorten = (length) => {
      if (length < 2 || oracle.draw(4) > 0) return length;
      polder.reached('a write is partial');
      return drawCount(length - 1);
    };
    wrapMethod(fileSystem, 'open', async (open) => {
      const file = await open();
      const { write, writeNow } = file;
      file.write = (bytes, offset, length) => write.call(file, bytes, offset, shorten(length));
      file.writeNow = (bytes) => writeNow.call(file, bytes.subarray(0, shorten(bytes.length)));
      return file;
    });
  },
};
