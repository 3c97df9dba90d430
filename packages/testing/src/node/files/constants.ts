import { constants as hostConstants } from 'node:fs';

/** Linux's values of the flags that the simulated disk honours, but that Node does not define on Windows. */
const POSIX_FLAGS = { O_DIRECTORY: 0x1_0000, O_DSYNC: 0x1000, O_SYNC: 0x10_1000 };

/** The `fs.constants` of a simulated program. */
export const constants: typeof hostConstants =
  hostConstants.O_SYNC === undefined ? { ...hostConstants, ...POSIX_FLAGS } : hostConstants;
