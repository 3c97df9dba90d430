import type { MessageFns } from '@polder/client/internal/generated/etcdserverpb/rpc';

/** Builds a protobuf message, with defaults for missing fields. */
export function createMessage<Message>(type: MessageFns<Message>, fields: Partial<Message>): Message {
  return { ...type.decode(new Uint8Array(0)), ...fields };
}
