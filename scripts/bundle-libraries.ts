// Bundles the libraries for Kubernetes, S3 and age into the files in dist that import them. We use only a small part of each, and
// installed copies would be larger than everything else combined. Runs after tsc in `npm run build`.
import { build } from 'esbuild'
import path from 'node:path'
import { LICENSES_FILE, noteBundled, writeLicenses } from './bundling/licenses.ts'
import { writeManifests } from './bundling/manifests.ts'

const DIST = path.resolve(import.meta.dirname, '../dist')

for (const file of ['reconciler/kubernetes.js', 'archive/s3/s3-sdk.js', 'archive/formats/age.js']) {
  const module = path.join(DIST, file)
  await build({
    entryPoints: [module],
    outfile: module,
    allowOverwrite: true,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node22',
    minifyWhitespace: true,
    // Some of their dependencies are CommonJS and call require() for Node.js modules.
    banner: { js: "import { createRequire } from 'node:module'\nconst require = createRequire(import.meta.url)" },
    plugins: [noteBundled],
    logLevel: 'warning',
  })
}
const licenses = path.join(DIST, LICENSES_FILE)
writeLicenses(licenses, licenses)
writeManifests(path.join(DIST, 'bundled'), licenses)
