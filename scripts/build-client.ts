// Builds the client library in build/client, as a separate package, because applications do not need the server. Runs after `npm ci`.
// `npm pack ./build/client` then creates the package. The examples import it through a link. Tests pass another directory.
import { build } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'

const ROOT = path.resolve(import.meta.dirname, '..')
const CLIENT = path.join(ROOT, 'src/client')
const TARGET = path.resolve(process.argv[2] ?? path.join(ROOT, 'build/client'))

// Parts of the contract that only the server uses. The descriptions alone make up a tenth of the code.
const DESCRIPTION = /\b(?:meaning|reason|unaudited):\s*(?:(['"`])(?:\\.|(?!\1)[^\\])*\1[\s+]*)+(?:,|(?=\}))/g
const FIELD_MEANING =
  /(?<=\b(?:required|optional)Field\(\s*'\w+',\s*'\w+'),\s*(?:[A-Z_]+|(?:(['"`])(?:\\.|(?!\1)[^\\])*\1[\s+]*)+),?(?=\s*\))/g
const SERVER_PARTS =
  /\b(?:(?:audited|required|linkable): (?:true|false)|(?:needs|methods): \[[^\]]*\]|type: '(?!token)\w+'|exactlyOneOf: \[[^\]]*\]|status: \d+|(?:isRepeatable|repeatable): true|(?:key|address)Limiter: '[a-z]+'|name: (?:'\w+\.[\w.]+'|`[^`]+`)|(?:answer|produces): (?:[A-Z_]+|'[^']*')|meaning)(?:,|(?= ?\}))/g
const SCHEMA =
  /^ +schema(?:: .*)?,$|^ +const \{ schema \} = .*$|\bschema(?:: shape\.schema)?, |^ +(?:errors: \[\]|needs: null),$/gm
const SCALAR_SCHEMA = /(?<=\bscalar(?:<\w+>)?\('\w+'), \{[^}]*\}(?=\))/g
const ERROR_CODES = /\berrors:\s*(?:\[(?:\s*(?:'[A-Z_]+'|(?:\.\.\.)?[A-Z_]+(?:\[noun\])?),?)+\s*\]|[A-Z_]+),?/g
const GROUP =
  /(?<=\bgroup\()(?:noun|'[a-z]+')[^()]*(?=\))|, addressLimiter: space === [^}]*|\.\.\.\(noun === 'value'[^()]*\),/g
const EXAMPLE = /\b(string|count|integer|boolean|choice)\((?:'[^'()]*'(?:, )?|[\d_]+|true|false)*\)/g
const SCALAR = /(?<=^export const (?:string|integer|count|boolean|choice) = )(?:<.*>)?\([^)]*\): Shape<\w+> =>\s*/gm
/** The client only has to know which fields are secret. */
const FIELD_TYPE = /\b(required|optional)Field\(\s*('\w+'),\s*'(?!token)\w+'/g
const VARIANTS =
  /\b(?:variants: [A-Z]+|countMax: [A-Z_]+),?|(?<=^export const (?:OPERATIONS|COMPARISONS) = \{).*?^(?=\} as const)/gms
const DEFINITION =
  /(?<![\w.]|function )(?=(?:scalar|string|count|integer|boolean|choice|always|nullable|listOf|memberOf|nullableList|optional|absentOrNull|named|object|route|requiredField|optionalField|onKey)(?:<\w+>)?\()/g
/** esbuild keeps constants like 32 * 1024 even if nothing uses them. */
const PRODUCT = /(?<== )\d+(?: \* \d+)+$/gm

rmSync(TARGET, { recursive: true, force: true })
mkdirSync(TARGET, { recursive: true })
await build({
  entryPoints: [path.join(CLIENT, 'index.ts')],
  outfile: path.join(TARGET, 'index.js'),
  bundle: true,
  // Not minified, because Node.js prints the line that threw an uncaught error. Applications that need small files minify all their code.
  format: 'esm',
  platform: 'neutral',
  target: 'es2024',
  plugins: [
    {
      name: 'without-descriptions',
      setup({ onLoad }) {
        onLoad({ filter: /\/src\/contract\/.*\.ts$/ }, ({ path: file }) => ({
          contents: readFileSync(file, 'utf8')
            .replace(DESCRIPTION, '')
            .replace(FIELD_MEANING, '')
            .replace(ERROR_CODES, '')
            .replace(SERVER_PARTS, '')
            .replace(SCHEMA, '')
            .replace(SCALAR_SCHEMA, '')
            .replace(GROUP, '')
            .replace(EXAMPLE, '$1')
            .replace(SCALAR, '')
            .replace(VARIANTS, '')
            .replace(FIELD_TYPE, '$1Field($2')
            // Lets esbuild drop unused constants.
            .replace(DEFINITION, '/* @__PURE__ */ ')
            .replace(PRODUCT, (text) => String(text.split(' * ').reduce((product, one) => product * Number(one), 1))),
          loader: 'ts',
        }))
      },
    },
  ],
  logLevel: 'warning',
})
execFileSync(
  process.execPath,
  ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.client.json', '--outDir', path.join(TARGET, 'types')],
  { cwd: ROOT, stdio: 'inherit' },
)

const { license, version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Record<string, string>
const manifest = {
  name: 'insi-client',
  version,
  description: 'The Insi client for browsers, workers, Node.js, Deno and Bun',
  license,
  type: 'module',
  sideEffects: false,
  engines: { node: '>=22.1' },
  exports: { types: './types/client/index.d.ts', default: './index.js' },
  // For `moduleResolution: node`.
  types: './types/client/index.d.ts',
}
writeFileSync(path.join(TARGET, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
for (const file of [path.join(CLIENT, 'README.md'), path.join(ROOT, 'LICENSE')]) {
  copyFileSync(file, path.join(TARGET, path.basename(file)))
}

if (process.argv[2] === undefined) {
  const link = path.join(ROOT, 'examples/node_modules/insi-client')
  rmSync(link, { force: true })
  mkdirSync(path.dirname(link), { recursive: true })
  symlinkSync('../../build/client', link)
}
