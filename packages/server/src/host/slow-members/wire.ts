/** The messages of the channel `delays`: a type byte, the fields as 64-bit floats, and any padding. */

/** The order of the types and of their fields is part of the wire format. */
const FIELDS = {
  /** `activeMs` is how much longer the sender counts as in use. */
  ping: ['dueAtMs', 'delayMs', 'activeMs'],
  pong: ['dueAtMs'],
  trial: ['id', 'bytes', 'limitMs', 'waitMs'],
  trialPing: ['id'],
  trialPong: ['id'],
  trialPassed: ['id'],
  wait: ['waitMs'],
} as const;

type Type = keyof typeof FIELDS;
export type DelayMessage<T extends Type = Type> = {
  [Each in T]: { readonly type: Each } & Readonly<Record<(typeof FIELDS)[Each][number], number>>;
}[T];
export type SendMessage = (to: number, message: DelayMessage, paddingBytes?: number) => void;

const TYPES = Object.keys(FIELDS) as Type[];

export function encodeMessage(message: DelayMessage, paddingBytes = 0): Uint8Array {
  const names = FIELDS[message.type];
  const frame = Buffer.alloc(1 + 8 * names.length + paddingBytes);
  frame[0] = TYPES.indexOf(message.type);
  for (const [index, name] of names.entries()) frame.writeDoubleLE(Reflect.get(message, name), 1 + 8 * index);
  return frame;
}

/** Returns null for a message that is malformed, or of a later release. */
export function decodeMessage(frame: Uint8Array): DelayMessage | null {
  const type = TYPES[frame[0] ?? -1];
  if (type === undefined || frame.length <= 8 * FIELDS[type].length) return null;
  const view = new DataView(frame.buffer, frame.byteOffset);
  const fields = FIELDS[type].map((name, index) => [name, view.getFloat64(1 + 8 * index, true)] as const);
  return fields.every(([, value]) => value >= 0) ? ({ type, ...Object.fromEntries(fields) } as DelayMessage) : null;
}
