// Renders the chart: to k8s/insi.yaml, for users without Helm, and with each values file in charts/insi/ci to test/kube/snapshots, so that
// reviewers see the effect of a change to a template. Run `npx node scripts/generate-chart-manifests.ts`. Needs helm.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'

const ROOT = path.resolve(import.meta.dirname, '..')
const CHART = path.join(ROOT, 'charts/insi')
export const MANIFESTS = path.join(ROOT, 'k8s/insi.yaml')
export const SNAPSHOTS = path.join(ROOT, 'test/kube/snapshots')
const HEAD = `# Three Insi nodes in the namespace insi, without Helm. Generated from charts/insi by
# \`npx node scripts/generate-chart-manifests.ts\`. To install:
#
#   kubectl create namespace insi
#   kubectl apply -f k8s/insi.yaml
#
# No image is published, so first build insi:0.9.0 as in docs/KUBERNETES.md. If yours has another name, replace it below.
# Applications find the address and an API key in the Secret insi-default.
`

export function renderChart(words: readonly string[], chart = CHART): string {
  const place = ['--namespace', 'insi', '--kube-version', '1.34.0']
  const text = execFileSync('helm', ['template', 'insi', chart, ...place, ...words], { encoding: 'utf8' })
  // Helm 4 keeps empty lines at the end of an object, and Helm 3 does not.
  return text.replace(/\n+(?=\n---\n)/g, '')
}

export function renderManifests(): string {
  const plain = renderChart(['--skip-tests'])
    .split('\n')
    .filter((line) => !/^# Source: |^\s+helm\.sh\/chart: |^\s+app\.kubernetes\.io\/managed-by: /.test(line))
    .join('\n')
  return `${HEAD}${plain.trimEnd()}\n`
}

/** Returns the rendered chart for each values file, by the file name of its snapshot. */
export function renderSnapshots(): Map<string, string> {
  const folder = path.join(CHART, 'ci')
  const files = readdirSync(folder)
  const rendered = (file: string): string => renderChart(['--api-versions=v1/Pod', '--values', path.join(folder, file)])
  return new Map(files.map((file) => [file.replace('-values', ''), rendered(file)]))
}

if (import.meta.filename === process.argv[1]) {
  mkdirSync(path.dirname(MANIFESTS), { recursive: true })
  writeFileSync(MANIFESTS, renderManifests())
  mkdirSync(SNAPSHOTS, { recursive: true })
  for (const [name, text] of renderSnapshots()) writeFileSync(path.join(SNAPSHOTS, name), text)
}
