/** The API for writing Maelstrom nodes. It does not load the simulator. */
export { KeyValue } from './key-value.ts';
export { type Body, ErrorCode, RpcError } from './message.ts';
export type { Handler, Node, NodeProgram, Reply, Value } from './node.ts';
export { serve } from './serve.ts';
