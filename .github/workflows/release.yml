# Tests a release, then publishes its packages on npm, and its lab and manual on GitHub Pages. CONTRIBUTING.md has the steps.
# Started by hand, it publishes only the website, and tries the rest.
name: Release
on:
  release: { types: [released] }
  workflow_dispatch:
permissions: { contents: read }
concurrency: { group: release }

jobs:
  test:
    runs-on: ubuntu-latest
    # The tests compare Polder with Debian 12's programs, and create network namespaces and mounts.
    container: { image: "node:26.15-bookworm", options: --privileged --init }
    timeout-minutes: 95
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: The tag names the version
        if: github.event_name == 'release'
        run: |
          wanted="v$(node -p 'require("./package.json").version')"
          [ "$GITHUB_REF_NAME" = "$wanted" ] || { echo "::error::The tag is $GITHUB_REF_NAME, but package.json asks for $wanted."; exit 1; }
      - run: bash .ci/run

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15" }
      # This builds, with the public address that follows from GITHUB_REPOSITORY.
      - run: npm ci
      - run: npm run pack
      - name: The packages work in an empty project
        run: node test/release/packages.mjs
      - uses: actions/upload-artifact@v4
        with: { name: packages, path: dist/packages, if-no-files-found: error }
      - run: npm run site
        env: { CHROMIUM_PATH: /usr/bin/google-chrome }
      - run: npm run manual
        env: { CHROMIUM_PATH: /usr/bin/google-chrome }
      - uses: actions/upload-pages-artifact@v3
        with: { path: dist/site }

  # The image is a file of the run, for `docker load`. It is pushed to no registry.
  image:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: |
          version="$(jq -r .version package.json)"
          docker build -f examples/deploy/Dockerfile -t "polder:$version" .
          [ "$(docker run --rm "polder:$version" --version)" = "$version" ]
          docker save -o polder-image.tar "polder:$version"
      - uses: actions/upload-artifact@v4
        with: { name: image, path: polder-image.tar, if-no-files-found: error }

  # The jobs that publish have no checkout, so that no dependency runs with their rights.
  npm:
    needs: [test, build, image]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { id-token: write }
    steps:
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15" }
      - uses: actions/download-artifact@v4
        with: { name: packages }
      - name: Publish
        # Trusted publishing: npm 11.5.1 or newer, which Node 26 ships, exchanges this job's OIDC token and adds the provenance.
        env:
          DRY_RUN: ${{ github.event_name != 'release' }}
        run: |
          for file in ./*.tgz; do
            package="$(tar -xOzf "$file" package/package.json | jq -r '.name + "@" + .version')"
            published="$(npm view "$package" dist.shasum 2>/dev/null || true)"
            # A job that is run again goes on where it stopped. npm refuses a version that it has, also in a dry run.
            if [ "$published" = "$(sha1sum < "$file" | cut -d ' ' -f 1)" ] || { [ -n "$published" ] && [ "$DRY_RUN" = true ]; }; then
              echo "$package is published already."
            else
              npm publish "$file" --access public --dry-run="$DRY_RUN"
            fi
          done

  website:
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { pages: write, id-token: write }
    environment: { name: github-pages, url: "${{ steps.pages.outputs.page_url }}" }
    steps:
      - id: pages
        uses: actions/deploy-pages@v4
