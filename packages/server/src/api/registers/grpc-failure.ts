import { Failure, Failure_Outcome } from '@polder/client/internal/generated/polder/registers/v1/registers';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { RegisterError } from '../../registers/error.ts';

/**
 * Runs a register operation and converts its error into a gRPC status. The status details report whether the operation
 * may have taken effect.
 */
export async function withGrpcErrors<Response>(perform: () => Promise<Response>): Promise<Response> {
  try {
    return await perform();
  } catch (error) {
    throw error instanceof RegisterError ? toGrpcError(error) : error;
  }
}

function toGrpcError(error: RegisterError): GrpcError {
  const { outcome, code, reached, tag, message, reason } = error;
  const value = Failure.encode({
    outcome: outcome === 'notApplied' ? Failure_Outcome.NOT_APPLIED : Failure_Outcome.UNKNOWN,
    code,
    reason,
    reached: reached.map(BigInt),
    tag: tag ?? undefined,
  }).finish();
  const details = [{ type: 'polder.registers.v1.Failure', value }];
  return new GrpcError(toGrpcCode(error), message, { details, cause: error });
}

/** gRPC clients retry calls that fail with UNAVAILABLE, so that status is used only if the operation had no effect. */
function toGrpcCode({ code, outcome }: RegisterError): number {
  switch (code) {
    case 'InvalidRequest':
    case 'MalformedContext':
    case 'MalformedToken':
    case 'ForeignToken':
    case 'TagMismatch':
      return GrpcCode.invalidArgument;
    case 'LevelRefused':
    case 'SiblingsOnly':
    case 'NoSiblings':
    case 'NotServed':
    case 'BucketMismatch':
      return GrpcCode.failedPrecondition;
    case 'TimedOut':
      return GrpcCode.deadlineExceeded;
    case 'Cancelled':
      return GrpcCode.cancelled;
    case 'NoSpace':
    case 'SiblingLimit':
      return GrpcCode.resourceExhausted;
    case 'Contended':
      return outcome === 'notApplied' ? GrpcCode.aborted : GrpcCode.unknown;
    case 'NoMajority':
    case 'BehindToken':
    case 'NotJoined':
    case 'ClockDrift':
    case 'Starting':
    case 'TooLate':
    case 'Stopped':
    case 'Failed':
      return outcome === 'notApplied' ? GrpcCode.unavailable : GrpcCode.unknown;
    default:
      return code satisfies never;
  }
}
