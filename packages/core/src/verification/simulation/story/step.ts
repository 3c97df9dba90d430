/** The data of a story: what happened in a run, in order. */

import type { Fault } from '../faults/index.ts';
import type { ProgramAction, SourceLine } from '../program-action.ts';
import type { Completion, Json } from '../protocol.ts';
import type { Intent } from '../workloads/index.ts';

/** A message between members. */
export interface StoryMessage {
  /** Its kind, as in traces. */
  readonly kind: string;
  /** Its content without the kind, or null if the protocol has no readable form. */
  readonly content: Json;
}

/** A part of a member's state that changed. */
export interface StateChange {
  /** Its path, such as `role` or `transactions.5.decision`. Empty if the state is not an object. */
  readonly field: string;
  /** null also stands for a field that did not exist, or no longer does. */
  readonly before: Json;
  readonly after: Json;
}

export type StoryEvent =
  /** A client invoked an operation at the member. `client` is its process ID in the history. */
  | { readonly type: 'asked'; readonly client: number; readonly operation: Intent }
  /** The member answered a client. */
  | {
      readonly type: 'answered';
      readonly client: number;
      readonly operation: Intent;
      readonly completion: Completion;
      readonly value: Json;
    }
  /** A client got no response: it timed out, or the member was down. */
  | {
      readonly type: 'unanswered';
      readonly client: number;
      readonly operation: Intent;
      readonly reason: 'timeout' | 'down';
      /** `fail` if the operation definitely did not happen. */
      readonly completion: Completion;
    }
  | {
      readonly type: 'sent';
      readonly to: number;
      readonly message: StoryMessage;
      /** When each copy arrives. Empty if the message was lost. */
      readonly arrivesUs: readonly number[];
      /** Whether it was lost because the link was cut. */
      readonly cut: boolean;
    }
  /** The member handled a message. */
  | { readonly type: 'received'; readonly from: number; readonly message: StoryMessage; readonly sentUs: number }
  /** A message arrived while the member was down or starting. */
  | { readonly type: 'missed'; readonly from: number; readonly message: StoryMessage }
  /** A timer of the member expired. */
  | { readonly type: 'timer'; readonly name: string }
  /** The member started to write a value. */
  | { readonly type: 'storing'; readonly name: string; readonly value: Json }
  /** The value survives a crash from now on. */
  | { readonly type: 'stored'; readonly name: string; readonly value: Json }
  | { readonly type: 'changed'; readonly changes: readonly StateChange[] }
  /** The member became or stopped being the leader. `term` is set for a new leader whose state has one. */
  | { readonly type: 'leads'; readonly leads: boolean; readonly term?: number }
  /** The member has read its stored values. `lost` has the writes in flight that the last crash lost. */
  | { readonly type: 'started'; readonly stored: Json; readonly lost: { readonly [name: string]: Json } }
  /** The member's program, or the code of a client at the member, did something. Long data is shortened with `…`. */
  | {
      readonly type: 'did';
      /** What stories call the member, such as `member 4 (redis)`. */
      readonly name: string;
      readonly deed: ProgramAction;
      /** The source line that caused the action, and its callers. */
      readonly lines: readonly SourceLine[];
      /** The client for whose operation it was done, if any. */
      readonly forClient?: number;
      readonly byClient: boolean;
      /** How long a message was in flight; null if it never arrived. 0 if it is not known, and for other actions. */
      readonly tookUs: number | null;
      /** The ID of the step that sent what this one receives, or -1. */
      readonly sent: number;
    }
  /** A crash changed a file of the program. `before` or `after` is null if the file does not exist at that point. */
  | {
      readonly type: 'lost';
      readonly path: string;
      readonly before: string | null;
      readonly after: string | null;
      /** How far the sync of the file's bytes had got. With `done`, only its directory entry was not durable. */
      readonly sync: 'none' | 'begun' | 'done';
      /** The source lines of the program's last change to the file. */
      readonly lines: readonly SourceLine[];
    }
  /** The member stopped by itself. */
  | { readonly type: 'stopped'; readonly reason: string }
  /** A failure, a repair or an operator's command. */
  | { readonly type: 'fault'; readonly fault: Fault }
  /** The fault phase ended. From here on, the members must make progress. */
  | { readonly type: 'healed' }
  /** A violation. With `isExact`, the check itself named the operations whose completions are the causes. */
  | { readonly type: 'violation'; readonly rule: string; readonly sentence: string; readonly isExact?: true };

/** Something that happened in a run. */
export interface StoryStep {
  /** The step's position in the story, from 0. */
  readonly id: number;
  readonly atUs: number;
  /** The member that did it, or to which it happened. 0 stands for the network or all members. */
  readonly member: number;
  /** IDs of the earlier steps that led directly to this one. */
  readonly causes: readonly number[];
  /** ID of the client invocation that caused this step, directly or indirectly, or -1 if there is none. */
  readonly asked: number;
  readonly event: StoryEvent;
}

type Fields = { readonly [name: string]: Json };

/** Returns the smallest parts of a state that differ. Lists are compared as a whole. */
export function diffStates(before: Json, after: Json, field = ''): StateChange[] {
  if (!isFields(before) || !isFields(after)) {
    return JSON.stringify(before) === JSON.stringify(after) ? [] : [{ field, before, after }];
  }
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  return names.flatMap((name) =>
    diffStates(before[name] ?? null, after[name] ?? null, field === '' ? name : `${field}.${name}`),
  );
}

function isFields(value: Json): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
