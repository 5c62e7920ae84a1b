// Checks what the Kubernetes guides advise against the chart.
import { mkdtempDisposableSync, readFileSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parse } from 'yaml'
import { ROOT } from '../../support/programs.ts'
import { CHART, helm, render, requireHelm, run } from '../support/cluster-tools.ts'

requireHelm()

const textOf = (file: string): string => readFileSync(`${ROOT}/${file}`, 'utf8')
const REFERENCE = textOf('docs/reference/KUBERNETES-REFERENCE.md')
const [FAILURES = ''] = /^## Failures$.*?^## /ms.exec(REFERENCE) ?? []
const REMEDIES = [...(textOf('docs/KUBERNETES-TROUBLESHOOTING.md') + FAILURES).matchAll(/--set '?([^'`]+)/g)]

test.each(REMEDIES.map(([, value = '']) => value))('the remedy %s changes the release', async (value) => {
  expect(await render([value])).not.toBe(await render([]))
})

/** Each `helm upgrade` of the guides, with its continued lines and the values on its standard input. */
const UPGRADES = ['KUBERNETES', 'KUBERNETES-BACKUP', 'KUBERNETES-OPERATIONS'].flatMap(
  (page) => textOf(`docs/${page}.md`).match(/^helm upgrade (.*<<'EOF'\n[^]*?^EOF$|(.*\\\n)*.*)/gm) ?? [],
)

// The replacement of a cluster needs its ID, so test/kube/backup.test.ts runs that command.
test.each(UPGRADES.filter((command) => !command.includes('$id')))('the chart accepts %j', async (command) => {
  const template = command
    .replace('upgrade insi charts/insi', `template insi ${CHART} --kube-version 1.34.0`)
    .replace(' --reset-then-reuse-values', '')
  expect(await run('bash', ['-euc', template])).toContain('kind: StatefulSet')
})

test('the values for load balancers let a node serve for another minute', async () => {
  const [, values = ''] = /## Load balancers.*?```yaml\n(.*?)```/s.exec(REFERENCE) ?? []
  const { pod } = parse(values) as { pod: object }
  expect(await render([], ['--set-json', `pod=${JSON.stringify(pod)}`])).toContain('--linger-ms=60000')
})

test('the packaged chart is pushed to where Argo CD and Flux look for it', async () => {
  using folder = mkdtempDisposableSync(`${tmpdir()}/insi-package-`)
  await helm('package', CHART, '--destination', folder.path)
  const [, file, registry] = /helm push build\/(\S+) oci:\/\/(\S+)/.exec(textOf('docs/reference/GITOPS.md')) ?? []
  expect(readdirSync(folder.path)).toEqual([file])
  expect(textOf('examples/gitops/argocd.yaml')).toContain(`repoURL: ${registry}\n`)
  expect(textOf('examples/gitops/flux.yaml')).toContain(`url: oci://${registry}/insi\n`)
})
