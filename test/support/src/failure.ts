import { ClientError } from '@polder/client';

/** Returns the error of a call that must fail. */
export async function failureOf(call: Promise<unknown>): Promise<ClientError> {
  try {
    await call;
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
  throw new Error('Expected the call to fail, but it succeeded.');
}
