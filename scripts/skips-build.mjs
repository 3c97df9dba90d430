// Exits with 0 if "prepare" should skip the build:
// - Under npx. To run `npx polder` in a clone, npx links the clone into its cache, which runs "prepare". The root must keep that
//   script and its "bin", because an installation from a git URL relies on them.
// - With POLDER_SKIP_BUILD=1, which CI sets because `npm test` builds.
process.exit(process.env.npm_command === 'exec' || process.env.POLDER_SKIP_BUILD === '1' ? 0 : 1);
