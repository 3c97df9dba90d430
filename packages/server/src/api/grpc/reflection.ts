import {
  ServerReflectionRequest,
  ServerReflectionResponse,
} from '@polder/client/internal/generated/grpc/reflection/v1/reflection';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { descriptors } from '../../generated/descriptors.ts';
import type { GrpcMethod } from './server.ts';

/** Serves the reflection protocols v1 and v1alpha, which have the same wire format. */
export function reflectionMethods(): [string, GrpcMethod][] {
  const method: GrpcMethod = {
    type: 'duplex',
    open: (client) => ({ onMessage: (message) => void client.send(handleReflectionRequest(message)) }),
  };
  return ['v1', 'v1alpha'].map((version) => [
    `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
    method,
  ]);
}

function handleReflectionRequest(message: Uint8Array): Uint8Array {
  let request: ServerReflectionRequest;
  try {
    request = ServerReflectionRequest.decode(message);
  } catch (cause) {
    throw new GrpcError(GrpcCode.internal, 'grpc: error unmarshalling request', { cause });
  }
  return ServerReflectionResponse.encode({
    validHost: request.host,
    originalRequest: request,
    messageResponse: buildResponse(request),
  }).finish();
}

function buildResponse(request: ServerReflectionRequest): ServerReflectionResponse['messageResponse'] {
  const query = request.messageRequest;
  switch (query?.$case) {
    case 'listServices': {
      const service = descriptors.flatMap((file) => file.services.map((name) => ({ name })));
      return { $case: 'listServicesResponse', value: { service } };
    }
    case 'fileByFilename':
      return fileResponse(descriptors.find((file) => file.name === query.value)?.name, query.value);
    case 'fileContainingSymbol':
      return fileResponse(descriptors.find((file) => file.symbols.includes(query.value))?.name, query.value);
    case 'fileContainingExtension':
      return notFoundResponse(query.value.containingType);
    case 'allExtensionNumbersOfType': {
      const isKnown = descriptors.some((file) => file.symbols.includes(query.value));
      if (!isKnown) return notFoundResponse(query.value);
      return { $case: 'allExtensionNumbersResponse', value: { baseTypeName: query.value, extensionNumber: [] } };
    }
    case undefined:
      return { $case: 'errorResponse', value: { errorCode: GrpcCode.invalidArgument, errorMessage: 'empty request' } };
  }
}

function fileResponse(name: string | undefined, query: string): ServerReflectionResponse['messageResponse'] {
  if (name === undefined) return notFoundResponse(query);
  const names = new Set([name]);
  // The loop also visits names that are added meanwhile, so it finds indirect dependencies.
  for (const fileName of names) {
    for (const dependency of descriptors.find((file) => file.name === fileName)?.dependencies ?? [])
      names.add(dependency);
  }
  const fileDescriptorProto = descriptors
    .filter((file) => names.has(file.name))
    .map((file) => new Uint8Array(Buffer.from(file.base64, 'base64')));
  return { $case: 'fileDescriptorResponse', value: { fileDescriptorProto } };
}

function notFoundResponse(name: string): ServerReflectionResponse['messageResponse'] {
  return { $case: 'errorResponse', value: { errorCode: GrpcCode.notFound, errorMessage: `not found: ${name}` } };
}
