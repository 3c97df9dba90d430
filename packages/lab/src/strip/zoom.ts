/** The time range of a run that the timeline strip shows. */
export interface Span {
  readonly fromUs: number;
  readonly toUs: number;
}

/** The strip spans at least this many typical message latencies. */
const MIN_SPAN_LATENCIES = 4;

/** Returns a span that is `factor` times as long and keeps `centreUs` fixed, or null for the whole run. */
export function zoomSpan(
  span: Span,
  centreUs: number,
  factor: number,
  totalUs: number,
  typicalLatencyUs: number,
): Span | null {
  const lengthUs = Math.max(MIN_SPAN_LATENCIES * typicalLatencyUs, (span.toUs - span.fromUs) * factor);
  if (lengthUs >= totalUs) return null;
  const fraction = (centreUs - span.fromUs) / (span.toUs - span.fromUs);
  const fromUs = Math.max(0, Math.min(totalUs - lengthUs, centreUs - fraction * lengthUs));
  return { fromUs, toUs: fromUs + lengthUs };
}

/** If `atUs` is outside the span, scrolls the span so that `atUs` is near the left edge. */
export function scrollSpanTo(span: Span, atUs: number): Span {
  if (atUs >= span.fromUs && atUs <= span.toUs) return span;
  const lengthUs = span.toUs - span.fromUs;
  const fromUs = Math.max(0, atUs - lengthUs * 0.1);
  return { fromUs, toUs: fromUs + lengthUs };
}
