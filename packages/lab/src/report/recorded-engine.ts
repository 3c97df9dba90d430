/** An engine that serves one finished recording. */

import type { ToPage } from '../run/messages.ts';
import type { RecordingPart } from '../run/recording.ts';
import type { Engine } from '../run/store.ts';

export function recordedEngine(size: number, part: RecordingPart): Engine {
  let tell: (message: ToPage) => void = () => {};
  return {
    listen: (onMessage) => {
      tell = onMessage;
    },
    send: (message) => {
      if (message.type !== 'open') return;
      tell({ type: 'opened', size, opening: message.opening });
      tell({ type: 'part', lane: 0, part });
      tell({ type: 'replayed' });
    },
  };
}
