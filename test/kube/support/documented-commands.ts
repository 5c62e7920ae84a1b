// Extracts shell commands from docs/KUBERNETES.md, so that tests run exactly what is documented.
import { readFileSync } from 'node:fs'
import path from 'node:path'

const DOCUMENT = path.resolve(import.meta.dirname, '../../../docs/KUBERNETES.md')

/** Returns a section's own shell blocks, adapted to a release in this namespace. Adds `values` to each helm command. */
export function documentedCommands(heading: string, namespace: string, values: readonly string[] = []): string[] {
  const sections = readFileSync(DOCUMENT, 'utf8').split(/^#{2,3} /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`docs/KUBERNETES.md has no section ${heading}`)
  return [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = '']) =>
    block
      .replaceAll('kubectl -n insi ', `kubectl -n ${namespace} `)
      .replaceAll(/namespace insi\b/g, `namespace ${namespace}`)
      .replaceAll(' charts/insi ', ` charts/insi ${values.map((value) => `--set ${value} `).join('')}`)
      .replaceAll(' --set image.registry=registry.example.org', ''),
  )
}
