// Checks what the Kubernetes guides advise against the chart.
import { mkdtempDisposableSync, readFileSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parse } from 'yaml'
import { ROOT } from '../../support/programs.ts'
import { CHART, helm, render, requireHelm } from '../support/cluster-tools.ts'

requireHelm()

const textOf = (file: string): string => readFileSync(`${ROOT}/${file}`, 'utf8')
const REMEDIES = [...textOf('docs/KUBERNETES-TROUBLESHOOTING.md').matchAll(/--set '?([^'`]+)/g)]

test.each(REMEDIES.map(([, value = '']) => value))('the remedy %s changes the release', async (value) => {
  expect(await render([value])).not.toBe(await render([]))
})

test('the values for load balancers let a node serve for another minute', async () => {
  const [, values = ''] = /### Load balancers.*?```yaml\n(.*?)```/s.exec(textOf('docs/KUBERNETES.md')) ?? []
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
