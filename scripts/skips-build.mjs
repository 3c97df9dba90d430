// Exits with 0 under npx, so that "prepare" skips the build. To run `npx polder` in a clone, npx links the clone into its cache,
// which runs "prepare". The root must keep that script and its "bin", because an installation from a git URL has nothing else.
process.exit(process.env.npm_command === 'exec' ? 0 : 1);
