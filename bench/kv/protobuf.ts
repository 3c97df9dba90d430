/** Encodes protobuf fields. */

export function bytesField(fieldNumber: number, bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from([(fieldNumber << 3) | 2, ...encodeVarint(bytes.length)]), bytes]);
}

export function varintField(fieldNumber: number, value: number): Uint8Array {
  return Buffer.from([fieldNumber << 3, ...encodeVarint(value)]);
}

function encodeVarint(value: number): number[] {
  const bytes = [];
  let remaining = value;
  for (; remaining >= 0x80; remaining = Math.floor(remaining / 128)) bytes.push((remaining & 0x7f) | 0x80);
  return [...bytes, remaining];
}
