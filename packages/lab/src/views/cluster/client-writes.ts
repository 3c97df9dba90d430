/** Follows a write from the clients' history into the members' logs. */
import type { ClientEvent, Recording } from '../../run/recording.ts';

/** Returns the text of the write's log entry, such as `x=1`. */
export function toEntryText({ key, value }: ClientEvent): string {
  return `${key}=${JSON.stringify(value)}`;
}

/** Whether the write's entry was committed between its invocation and `atUs`. */
export function isSaved(invocation: ClientEvent, { markers }: Recording, atUs: number): boolean {
  const text = toEntryText(invocation);
  return markers.some(
    (marker) =>
      marker.type === 'saved' && marker.text === text && marker.atUs >= invocation.time && marker.atUs <= atUs,
  );
}
