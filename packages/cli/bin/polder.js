#!/usr/bin/env node
'use strict';
// This file must use no newer syntax, so that an old Node gets far enough to report its version.
const [major, minor] = process.versions.node.split('.').map(Number);
// The Node version that Bun and Deno report does not reflect their features, so they are not checked.
if (!process.versions.bun && !process.versions.deno && (major < 26 || (major === 26 && minor < 15))) {
  process.stderr.write(
    `polder needs Node 26.15 or newer, and this is Node ${process.versions.node}. Install a newer one from https://nodejs.org.\n`,
  );
  process.exit(1);
}
// Members on one machine share the compile cache, because they load the same code.
require('node:module').enableCompileCache();
require('../dist/bundle/start.cjs');
