/**
 * Init scripts that replace the clock of the lab's playback loop. Without a GPU, drawing 60 frames per second keeps a
 * core busy.
 */
import type { Locator } from 'playwright-core';
import { expect } from 'vitest';

/** The longest frame that the playback loop accepts without slowing down. */
const FRAME_MS = 100;
const FAST_FORWARD_SPEED = 15;
/** Five minutes of playback. */
const MAX_FRAMES = 3_000;

/**
 * Defines `runFrame`, which advances the clock and runs each animation loop once. A loop is a callback that requests
 * the next frame. Other requests keep the browser's timing, because Preact schedules its effects with them.
 */
const FRAME_QUEUE_SCRIPT = `
  const realRequest = requestAnimationFrame;
  const realCancel = cancelAnimationFrame;
  const loops = new Map();
  let nowMs = 0;
  let lastLoopId = 0;
  let runningCallback = null;
  const invoke = (callback) => {
    runningCallback = callback;
    callback(nowMs);
    runningCallback = null;
  };
  performance.now = () => nowMs;
  window.requestAnimationFrame = (callback) => {
    if (callback !== runningCallback) return realRequest(() => invoke(callback));
    // Negative IDs cannot collide with the browser's.
    loops.set(--lastLoopId, callback);
    return lastLoopId;
  };
  window.cancelAnimationFrame = (id) => void (loops.delete(id) || realCancel(id));
  const runFrame = () => {
    nowMs += ${FRAME_MS};
    for (const [id, callback] of [...loops]) if (loops.delete(id)) invoke(callback);
  };
`;

/** Plays at normal speed, with few frames. */
export const REAL_TIME_CLOCK = `{
  ${FRAME_QUEUE_SCRIPT}
  setInterval(runFrame, ${FRAME_MS});
}`;

/** Runs several frames for each one that is drawn, and speeds up the intervals that animate the lessons' pictures. */
export const FAST_FORWARD_CLOCK = `{
  ${FRAME_QUEUE_SCRIPT}
  const realSetInterval = setInterval;
  window.setInterval = (callback, ms) => realSetInterval(callback, ms / ${FAST_FORWARD_SPEED});
  realSetInterval(() => {
    for (let i = 0; i < ${FAST_FORWARD_SPEED}; i++) runFrame();
  }, ${FRAME_MS});
}`;

/**
 * Stands still except during `playUntil`. It also follows the messages of the engine's worker, and lets the engine
 * catch up after each frame, so that the virtual time of a frame does not depend on the machine's load.
 */
export const MANUAL_CLOCK = `{
  ${FRAME_QUEUE_SCRIPT}
  const awaitedReplies = [];
  let requestedUs = 0;
  let simulatedUs = -1;
  let onReply = () => {};
  window.Worker = class extends Worker {
    constructor(...args) {
      super(...args);
      this.addEventListener('message', ({ data }) => {
        if (data.type === awaitedReplies[0]) awaitedReplies.shift();
        if (data.type === 'opened' || data.type === 'changed') simulatedUs = -1;
        if (data.type === 'part' && data.runIndex === 0)
          simulatedUs = data.part.ending === null ? data.part.endUs : Infinity;
        // The page's own listener must run first.
        setTimeout(onReply);
      });
    }
    postMessage(message) {
      if (message.type === 'open') awaitedReplies.push('replayed');
      if (message.type === 'change') awaitedReplies.push('changed');
      if (message.type === 'run') requestedUs = message.untilUs;
      super.postMessage(message);
    }
  };
  const waitForEngine = async () => {
    while (awaitedReplies.length > 0 || simulatedUs < requestedUs) await new Promise((resolve) => (onReply = resolve));
  };
  const waitForEffects = () => new Promise((resolve) => realRequest(() => setTimeout(resolve)));
  window.manualClock = {
    settle: () => waitForEngine().then(waitForEffects),
    step: () => {
      runFrame();
      return waitForEngine();
    },
  };
}`;

/** Advances the `MANUAL_CLOCK` of a page to the first frame in which `target` is visible. */
export async function playUntil(target: Locator): Promise<void> {
  const page = target.page();
  await page.evaluate('manualClock.settle()');
  for (let frames = 0; !(await target.isVisible()); frames++) {
    if (frames === MAX_FRAMES) expect.fail(`${target.toString()} is not visible after ${MAX_FRAMES} frames.`);
    await page.evaluate('manualClock.step()');
  }
  await page.evaluate('manualClock.settle()');
}
