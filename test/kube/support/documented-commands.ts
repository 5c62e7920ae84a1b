// Extracts shell commands from the docs, so that tests run exactly what is documented.
import { readFileSync } from 'node:fs'
import path from 'node:path'

const DOCS = path.resolve(import.meta.dirname, '../../../docs')

const KUBERNETES_PAGES = [
  'KUBERNETES.md',
  'KUBERNETES-OPERATIONS.md',
  'KUBERNETES-BACKUP.md',
  'reference/KUBERNETES-MACHINES.md',
  'reference/KUBERNETES-REFERENCE.md',
]

/** Returns a section's own shell blocks, adapted to a release in this namespace. Adds `values` to each helm command. */
export function documentedCommands(
  heading: string,
  namespace: string,
  values: readonly string[] = [],
  page?: string,
): string[] {
  const pages = page === undefined ? KUBERNETES_PAGES : [page]
  const sections = pages.flatMap((name) => readFileSync(path.join(DOCS, name), 'utf8').split(/^#{2,3} /m))
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`there is no section ${heading} in ${pages.join(', ')}`)
  return [...section.matchAll(/^ *```sh\n(.*?)^ *```$/gms)].map(([, block = '']) =>
    block
      .replaceAll('kubectl -n insi ', `kubectl -n ${namespace} `)
      .replaceAll(/namespace insi\b/g, `namespace ${namespace}`)
      .replaceAll(' charts/insi ', ` charts/insi ${values.map((value) => `--set ${value} `).join('')}`)
      .replaceAll(' --set image.registry=registry.example.org', ''),
  )
}
