/** The fields of an error that are sent to another process. */

const MAX_MESSAGE_LENGTH = 16_384;
const MAX_CAUSE_DEPTH = 8;

export interface ErrorFields {
  readonly message: string;
  readonly code?: string;
  /** SQLite's extended result code and its description. */
  readonly errcode?: number;
  readonly errstr?: string;
}

/** Extracts the fields from any thrown value. An ORM's error gets the `errcode` of its cause. */
export function toErrorFields(error: unknown): ErrorFields {
  try {
    const { message, code } = Object(error) as Record<string, unknown>;
    return {
      message: String(typeof message === 'string' ? message : error).slice(0, MAX_MESSAGE_LENGTH),
      ...(typeof code === 'string' ? { code } : {}),
      ...findSqliteFields(error),
    };
  } catch {
    return { message: 'The function threw a value that cannot be described. Throw an Error.' };
  }
}

function findSqliteFields(error: unknown): Pick<ErrorFields, 'errcode' | 'errstr'> {
  let current = error;
  for (let depth = 0; depth < MAX_CAUSE_DEPTH; depth++) {
    const { errcode, errstr, cause } = Object(current) as Record<string, unknown>;
    if (typeof errcode === 'number') return typeof errstr === 'string' ? { errcode, errstr } : { errcode };
    current = cause;
  }
  return {};
}
