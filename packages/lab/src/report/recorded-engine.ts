/** An engine that serves one finished recording. */

import type { EngineMessage } from '../run/messages.ts';
import type { RecordingPart } from '../run/recording.ts';
import type { Engine } from '../run/store.ts';

export function createRecordedEngine(memberCount: number, part: RecordingPart): Engine {
  let emit: (message: EngineMessage) => void = () => {};
  return {
    listen: (onMessage) => {
      emit = onMessage;
    },
    send: (message) => {
      if (message.type !== 'open') return;
      emit({ type: 'opened', size: memberCount, requestId: message.requestId });
      // The whole recording is sent as a single part.
      emit({ type: 'part', runIndex: 0, part });
      emit({ type: 'replayed' });
    },
  };
}
