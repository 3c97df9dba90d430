/** Types of the JSON that the Live view exchanges with the `polder lab` server. The server imports them too. */

export interface LiveState {
  /** When the members were polled, as `Date.now()`. */
  readonly atMs: number;
  readonly members: readonly LiveMember[];
  /** Links that are cut, as 1-based indexes into `members`. */
  readonly cuts: readonly (readonly [from: number, to: number])[];
  /** How many voters must agree on a write. */
  readonly quorum: number;
  /** Whether an address of a member now leads to another cluster. That member is shown as unreachable. */
  readonly isOtherClusterAnswering: boolean;
  /** The actions that the server permits: `cut` for cutting links, and `stop` for stopping members. */
  readonly may: { readonly cut: boolean; readonly stop: boolean };
  /** The current load, or null until two samples have been taken. */
  readonly load: LiveLoad | null;
  /** The leadership and latency history. */
  readonly past: LiveTimeSeries;
}

/** A member's status. An unreachable member keeps its last known term and log indexes. */
export interface LiveMember {
  readonly name: string;
  /** The host and port, or '' if the cluster does not reveal them. */
  readonly address: string;
  /** The member's role, or null if it is unreachable. */
  readonly role: LiveRole | null;
  /** Whether the member's process is running; null if no supervisor reports its state. */
  readonly isRunning: boolean | null;
  readonly isVoter: boolean;
  readonly term: number;
  /** The 1-based index of this member's leader in `LiveState.members`, or 0. */
  readonly leader: number;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly keys: number;
  /** The members that this member is connected to, including itself. */
  readonly reaches: readonly number[];
  /** Those of `reaches` whose direct link is broken, so that other members relay the messages. */
  readonly relayed: readonly number[];
  /** Why the member is out of space and rejecting writes, or null if it has space. */
  readonly whyNoSpace: string | null;
  /** The round-trip time from the leader; null for the leader itself, and until it is measured. */
  readonly roundTripMs: number | null;
}

/** A member's role. A `joining` member is waiting to be added to the cluster, and a `learner` has no vote. */
export type LiveRole = 'follower' | 'precandidate' | 'candidate' | 'leader' | 'learner' | 'joining';

export interface LiveLoad {
  readonly writesPerSecond: number;
  readonly readsPerSecond: number;
  /** The 99th percentile of request latency; null without requests. */
  readonly slowestMs: number | null;
}

/** The history of the last hour. Data is collected only while a page is open. */
export interface LiveTimeSeries {
  /** Which member was the leader during each period. */
  readonly reigns: readonly LeaderPeriod[];
  /** Request latency over time. */
  readonly slowness: readonly LatencySample[];
}

/** A period with one leader, or with none. */
export interface LeaderPeriod {
  readonly fromMs: number;
  readonly toMs: number;
  /** The member's name, or '' if nobody led. */
  readonly leader: string;
  readonly term: number;
}

export interface LatencySample {
  readonly atMs: number;
  /** The maximum of `LiveLoad.slowestMs` since the previous sample. */
  readonly slowestMs: number;
  /** Number of requests that took longer than the server's threshold for slow requests (256 ms). */
  readonly slow: number;
}

/** A page of keys. Keys that share a prefix up to the next `/` are collapsed into one row. */
export interface LiveKeys {
  readonly rows: readonly LiveKey[];
  /** The cursor of the next page, in base64url, or null on the last page. */
  readonly next: string | null;
}

export interface LiveKey {
  /** The key's bytes, or those of the prefix, in base64url. */
  readonly id: string;
  /** The key as text, with `\xff` for a byte that is not printable UTF-8. Requests give a prefix in this notation. */
  readonly text: string;
  /** The part of `text` after the requested prefix. */
  readonly suffix: string;
  readonly isPrefix: boolean;
  readonly version: number;
}

/** Values of one key, the newest first. */
export interface LiveHistory {
  readonly key: string;
  readonly values: readonly LiveValue[];
  /** The revision to pass to get older values, or null if there are none. */
  readonly before: number | null;
  /** Whether older values were removed by a compaction. */
  readonly isCompacted: boolean;
}

export interface LiveValue {
  readonly revision: number;
  readonly version: number;
  /** The value as text, or its bytes in hexadecimal if it is binary. Long values are truncated. */
  readonly text: string;
  readonly isText: boolean;
  readonly sizeBytes: number;
  readonly lease: string | null;
}

export interface LiveLeases {
  readonly leases: readonly LiveLease[];
  /** The parameter `from` for the next page, or null on the last page. */
  readonly next: string | null;
}

export interface LiveLease {
  readonly id: string;
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  readonly keys: readonly string[];
  /** The number of the lease's keys that are not listed. */
  readonly moreKeys: number;
}

export type LiveAction =
  | { readonly type: 'stop' | 'start'; readonly member: string }
  /** Replaces the set of cut links. Members are identified by index, as in `LiveState.cuts`. */
  | { readonly type: 'cut'; readonly links: readonly (readonly [from: number, to: number])[] };
