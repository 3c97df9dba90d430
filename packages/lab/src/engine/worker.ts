/** The engine's worker, which keeps the page responsive while thousands of events run. */
import type { ToEngine } from '../run/messages.ts';
import { Session } from './session.ts';

const session = new Session((message) => postMessage(message));
const { port1, port2 } = new MessageChannel();
let isWorking = false;
let messageChain = Promise.resolve();

/** Runs the simulation in slices, so that messages from the page are handled in between. */
function runNextSlice(): void {
  isWorking = session.runSlice();
  if (isWorking) port2.postMessage(null);
}

port1.onmessage = runNextSlice;

onmessage = ({ data }: MessageEvent<ToEngine>): void => {
  messageChain = messageChain
    .then(() => session.handle(data))
    .then(() => {
      if (!isWorking) runNextSlice();
    });
};
