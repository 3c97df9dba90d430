/** Draws a history with its verdict and faults, as terminal text or as an HTML page. */

export type {
  DrawnOperation,
  FaultKind,
  FaultSpan,
  HistoryDrawing,
} from './history-drawing.ts';
export { drawHtml } from './html.ts';
export {
  type DrawnMessage,
  drawSpaceTimeText,
  type MemberChange,
  type MemberState,
  type SpaceTimeDrawing,
} from './space-time.ts';
export { drawText } from './text.ts';
