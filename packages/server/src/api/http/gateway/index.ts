/** The JSON gateway: etcd's API at the paths of grpc-gateway. It is loaded lazily, because few members need it. */
import { GrpcCode } from '@polder/client/internal/grpc/status';
import { type ClusterInstance, INSTANCE_HEADER } from '../../grpc/cluster-instance.ts';
import type { GrpcMeter, GrpcMethods } from '../../grpc/server.ts';
import type { FindScheduler } from '../../scheduling.ts';
import { send } from '../bodies.ts';
import { type HttpRequest, type HttpResponse, requestQuery } from '../exchange.ts';
import { JsonCall } from './call.ts';
import { createJsonCodec } from './messages.ts';
import { findMethod } from './paths.ts';

export { gatewayMethods } from './paths.ts';

export interface GatewayContext {
  /** Methods that the client may call. */
  readonly methods: GrpcMethods;
  readonly meter: GrpcMeter;
  readonly onBug: (error: unknown) => void;
  /** Size limit of a gRPC message. */
  readonly maxMessageBytes: number;
  readonly findScheduler?: FindScheduler;
  readonly clusterInstance?: ClusterInstance | undefined;
}

export async function serveGateway(
  path: string,
  request: HttpRequest,
  response: HttpResponse,
  { methods, meter, onBug, maxMessageBytes, findScheduler, clusterInstance }: GatewayContext,
): Promise<void> {
  const name = findMethod(path);
  if (name === undefined) return send(response, 404, 'text/plain', 'Not Found\n');
  if (request.method !== 'POST') return send(response, 405, 'text/plain', 'Method Not Allowed\n');
  const method = methods.get(name);
  if (method === undefined) return sendError(response, 501, GrpcCode.unimplemented, `unknown method ${name}`);
  const refusal = clusterInstance?.findRefusal(Object.fromEntries(requestQuery(request)));
  if (refusal) {
    request.resume();
    return sendError(response, 503, refusal.code, refusal.message);
  }
  if (clusterInstance?.finalId !== undefined) {
    response.setHeader(INSTANCE_HEADER, clusterInstance.finalId);
    response.setHeader('access-control-expose-headers', INSTANCE_HEADER);
  }
  await new JsonCall(request, response, {
    path: name,
    codec: createJsonCodec(name),
    meter: meter.forMethod(name),
    onBug,
    maxMessageBytes,
  }).run(method, findScheduler);
}

function sendError(response: HttpResponse, status: number, code: number, message: string): void {
  send(response, status, 'application/json', JSON.stringify({ error: message, message, code }));
}
