/** The version in `package.json`. It is repeated here, because a user's bundle does not contain that file. */
export const RELEASE = '0.11.0';
