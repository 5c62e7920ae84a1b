// What is checked before and during a release, and the order of its commands.
import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { type Sources, faultsOf, versionOf } from '../../../scripts/release/checks.ts'
import { LIST_DEPENDENCIES } from '../../../scripts/release/commands.ts'
import { imageFaults } from '../../../scripts/release/image-index.ts'
import { shippedSbom } from '../../../scripts/release/sbom.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const read = (name: string): string => readFileSync(path.join(ROOT, name), 'utf8')
const version = versionOf(read('package.json'))
const READY: Sources = {
  changes: '',
  packageJson: read('package.json'),
  packageLock: read('package-lock.json'),
  chart: read('charts/insi/Chart.yaml'),
  changelog: `# Changelog\n\n## ${version} (2026-01-01)\n`,
  recorded: [`chart-${version}.json`],
}

describe('a commit', () => {
  test('can be released if its version is the same everywhere', () => {
    expect(faultsOf(READY)).toEqual([])
  })

  test.each<[string, Partial<Sources>, RegExp]>([
    ['has changes', { changes: ' M README.md\n' }, /working tree has changes:\n M README\.md$/],
    [
      'has a different version in its lock file',
      { packageLock: '{"version":"9.0.0"}' },
      /package-lock\.json says 9\.0\.0/,
    ],
    ['has an older chart', { chart: READY.chart.replace(/^version: .*/m, 'version: 0.0.1') }, / version: 0\.0\.1/],
    [
      'has a chart for older nodes',
      { chart: READY.chart.replace(/^appVersion: .*/m, 'appVersion: 0.0.1') },
      /appVersion/,
    ],
    [
      'refers to a different image',
      { chart: READY.chart.replace(/image: insi:.*/, 'image: insi:0.0.1') },
      /artifacthub/,
    ],
    ['has unreleased changes', { changelog: '## Unreleased\n\n## 0.0.1\n' }, /CHANGELOG\.md is Unreleased/],
    ['has no release date', { changelog: `## ${version} (unreleased)\n` }, /CHANGELOG\.md is .*unreleased/],
    ['has no recorded chart', { recorded: ['chart-0.0.1.json'] }, /test\/kube\/released has no/],
  ])('that %s is rejected with the reason', (_, change, reason) => {
    expect(faultsOf({ ...READY, ...change })).toEqual([expect.stringMatching(reason)])
  })
})

describe('an image', () => {
  const entry = (architecture: string): object => ({
    digest: `sha256:${architecture}`,
    platform: { os: 'linux', architecture },
  })
  const statement = (architecture: string): object => ({
    digest: 'sha256:statement',
    platform: { os: 'unknown', architecture: 'unknown' },
    annotations: {
      'vnd.docker.reference.type': 'attestation-manifest',
      'vnd.docker.reference.digest': `sha256:${architecture}`,
    },
  })
  const faults = (...manifests: object[]): string[] =>
    imageFaults(JSON.stringify({ manifests }), ['linux/amd64', 'linux/arm64'])

  test('has both platforms and an attestation for each', () => {
    expect(faults(entry('amd64'), entry('arm64'), statement('amd64'), statement('arm64'))).toEqual([])
  })

  test('is rejected if a platform or an attestation is missing', () => {
    expect(faults(entry('amd64'), statement('amd64'))).toEqual(['the image has no linux/arm64'])
    expect(faults(entry('amd64'), entry('arm64'), statement('arm64'))).toEqual([
      'the image has no SBOM and provenance of linux/amd64',
    ])
    expect(imageFaults('{}', ['linux/amd64'])).toEqual(['the image has no linux/amd64'])
  })
})

test('the SBOM lists installed, bundled and compiled-in libraries, but no tools', () => {
  const all = execFileSync('npm', LIST_DEPENDENCIES.slice(1), { cwd: ROOT, encoding: 'utf8', maxBuffer: 16 << 20 })
  const sbom = shippedSbom(all, read('package-lock.json'), read('dist/THIRD-PARTY-LICENSES.txt'))
  const names = (JSON.parse(sbom) as { packages: { name: string }[] }).packages.map(({ name }) => name)
  const bundled = ['@aws-sdk/client-s3', '@kubernetes/client-node', 'age-encryption', 'wasmoon-lua5.1', 'preact']
  expect(names).toEqual(expect.arrayContaining(['insi', 'pino-pretty', 'LevelDB', ...bundled]))
  for (const tool of ['jest', 'typescript', 'testcontainers']) expect(names).not.toContain(tool)
})

describe('scripts/release.ts', () => {
  const release = (...words: string[]): { status: number | null; stdout: string; stderr: string } =>
    spawnSync(process.execPath, ['scripts/release.ts', ...words], { cwd: ROOT, encoding: 'utf8' })

  test('prints the commands of a dry run: check, build, sign, verify, and finally tag the image', () => {
    const words = ['--registry', 'registry.example.org/team', '--key', 'cosign.key', '--public-key', 'cosign.pub']
    const { status, stdout } = release(...words, '--dry-run')
    const commands = stdout.split('\n').filter((line) => line.startsWith('+ '))
    expect(status).toBe(0)
    expect(commands.map((line) => /\+ (\S+ \S+(?: (?:build|inspect|create))?)/.exec(line)?.[1])).toEqual([
      'node scripts/chart-immutable-fields.ts',
      'cosign public-key',
      'docker buildx',
      'docker buildx',
      'npm run build',
      'tar --create',
      'npm run build',
      'tar --create',
      'npm run build',
      'npm sbom',
      'docker buildx',
      'docker buildx build',
      'docker buildx',
      'cosign sign',
      'cosign verify',
      'helm package',
      'cosign sign-blob',
      'cosign verify-blob',
      'helm push',
      'cosign sign',
      'cosign verify',
      'docker buildx',
    ])
    expect(commands[11]).toMatch(/ --platform linux\/amd64,linux\/arm64 .* --sbom=true --provenance=mode=max /)
    expect(commands.at(-1)).toMatch(/imagetools create --tag registry\.example\.org\/team\/insi:\S+ /)
    // Tags can be moved, but digests cannot.
    for (const line of commands.filter((command) => command.startsWith('+ cosign sign '))) {
      expect(line).toMatch(/@sha256:\w+$/)
    }
  })

  test('signs offline without a transparency log', () => {
    const words = ['--registry', 'r', '--key', 'cosign.key', '--public-key', 'cosign.pub', '--no-transparency-log']
    const signing = release(...words, '--dry-run').stdout.match(/^\+ cosign sign.*/gm) ?? []
    expect(signing).toHaveLength(3)
    // cosign 3 rejects the second option without the first.
    for (const line of signing) expect(line).toContain(' --use-signing-config=false --tlog-upload=false ')
  })

  test.each([
    [['--dry-run'], /^--registry is missing/],
    [['--registry', 'r'], /^either --key and --public-key, or --identity and --issuer/],
    [['--registry', 'r', '--key', 'k'], /^--key and --public-key go together/],
    [['--registry', 'r', '--identity', 'i', '--issuer', 'u', '--no-transparency-log'], /needs --key/],
  ])('rejects %j with a one-line error', (words, fault) => {
    expect(release(...words)).toMatchObject({ status: 2, stdout: '', stderr: expect.stringMatching(fault) })
  })
})
