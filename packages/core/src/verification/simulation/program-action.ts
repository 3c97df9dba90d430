/**
 * The application-level actions of a program, such as HTTP requests and file writes. Failure reports show these actions
 * instead of frames and disk operations.
 */

import type { Json } from './protocol.ts';

/** A line of the user's own program. */
export interface SourceLine {
  /** The path relative to the working directory. */
  readonly file: string;
  readonly line: number;
  /** The source text. A short multi-line call is included whole. */
  readonly code: string;
}

/** A process's report of one action. In fields that hold the ID of another action, -1 means none. */
export interface ActionReport {
  /** The member's display name in failure reports, such as `member 4 (redis)`. */
  readonly name: string;
  /** The action itself. */
  readonly deed: ProgramAction<string | Uint8Array>;
  /** The line that caused the action, and its callers. Empty if the stack contained only library code. */
  readonly lines: readonly SourceLine[];
  /** The action's ID, assigned sequentially within the run. */
  readonly number: number;
  /** The ID of the previous action of the same task. */
  readonly after: number;
  /** If this action receives data, the ID of the action that sent the data. */
  readonly sent: number;
  /** Whether the action sends a message whose arrival will also be reported. */
  readonly isFollowed: boolean;
  /** The ID of the client request that this action serves. */
  readonly operation: number;
  /** Whether the client's code performed the action, rather than the program under test. */
  readonly byClient: boolean;
}

/**
 * An action of a program. `Data` is the type of the data that the program reads or writes. It is bytes or a string when
 * a simulated Node module reports the action, and always a string in a failure report.
 */
export type ProgramAction<Data = string> =
  /** A file operation has taken effect, or has failed with the code `error`. The path of a directory ends in `/`. */
  | {
      readonly type: 'file';
      readonly action: 'read' | 'write' | 'append' | 'truncate' | 'begin to sync' | 'sync' | 'rename' | 'remove';
      readonly path: string;
      readonly data?: Data;
      /** The position of a write inside the file, or the length after `truncate`. */
      readonly offset?: number;
      /** The new path after `rename`. */
      readonly to?: string;
      /**
       * Whether a database is accessing one of its own files. For such files, failure reports show only the effects of
       * crashes.
       */
      readonly isInternal?: boolean;
      readonly error?: string;
    }
  /** An HTTP request: the client sends it, or the server has received it. `peer` is the other side. */
  | {
      readonly type: 'request';
      readonly action: 'send' | 'receive';
      readonly peer: string;
      /** The request line: method and path. */
      readonly line: string;
      readonly data: Data;
    }
  /**
   * An HTTP response. `line` is the method and path of its request. If `error` is set, there was no response and
   * `status` is 0.
   */
  | {
      readonly type: 'response';
      readonly action: 'send' | 'receive';
      readonly peer: string;
      readonly line: string;
      readonly status: number;
      readonly data: Data;
      readonly error?: string;
    }
  /** The program uses a socket or a channel directly. `peer` is the other side, such as `member-2:7000`. */
  | {
      readonly type: 'socket';
      readonly action: 'send' | 'receive' | 'close';
      readonly peer: string;
      /** Identifies one direction of a connection, and is the same on both sides. Datagrams have no route. */
      readonly route?: string;
      /** The byte offset of the data within the route, including bytes that were reported as HTTP. */
      readonly offset?: number;
      readonly data?: Data;
      readonly error?: string;
    }
  /** A timer. With `isLimit` it is a timeout, as with `AbortSignal.timeout`, and is shown only if it has an effect. */
  | {
      readonly type: 'timer';
      readonly action: 'set' | 'expire' | 'clear';
      readonly afterMs: number;
      readonly isLimit?: boolean;
    }
  | { readonly type: 'print'; readonly data: Data }
  /**
   * A process ends, with an exit code or by a signal. `child` is the number of a child process, or null for the
   * member's main process.
   */
  | {
      readonly type: 'exit';
      readonly child: number | null;
      readonly code: number | null;
      readonly signal: string | null;
    }
  /** An injected fault: a response from `peer` stays unread for `pauseUs`, or is lost if that is null. */
  | { readonly type: 'responseFault'; readonly peer: string; readonly pauseUs: number | null }
  /** What a lock, a queue or another recipe of Polder's client does. `data` is a phrase whose subject is the member. */
  | {
      readonly type: 'recipe';
      readonly data: Data;
      /** Identifies the job or the scheduled run, if an attempt of it starts. */
      readonly attemptOf?: string;
      /** The job that the action is about. `data` holds what else identifies it, such as its value and its parent. */
      readonly job?: { readonly id: string; readonly data?: Json };
      /** The keys that the action reads or writes. */
      readonly keys?: readonly string[];
      /** The keys and prefixes that the action writes or deletes. */
      readonly writtenKeys?: readonly string[];
      /** Whether a step or a wait of a job starts. */
      readonly startsStep?: boolean;
      /** Connects the start of a step, a call or a transaction with its outcome. */
      readonly topic?: string;
      /** A shorter phrase, for a sentence that has already named the `topic`. */
      readonly brief?: string;
      /** Whether a lease is lost, or something that it protected. */
      readonly isLoss?: boolean;
      /** Who acts instead of the member, such as one of the members of a cluster in its process. */
      readonly subject?: string;
      /** Whether the program injects a fault, which a story never omits. */
      readonly isFault?: boolean;
      /** Whether a story omits other actions before this one. */
      readonly isNotable?: boolean;
    }
  /** An uncaught error. */
  | { readonly type: 'throw'; readonly data: Data }
  /** A statement or command, with its outcome. `target` is its receiver, such as a database. */
  | {
      readonly type: 'command';
      readonly target: string;
      readonly data: Data;
      /** The number of the database connection that ran the statement. */
      readonly connection?: number;
      /** The statement alone, if `data` also lists its parameters. Used to find it in the source code. */
      readonly statement?: string;
      readonly result?: string;
      /** The step that was about to run when the process died, such as `sync shop.db-wal`. */
      readonly cutBefore?: string;
      readonly error?: string;
    }
  /** The program has reached a named coverage point. */
  | { readonly type: 'mark'; readonly name: string };
