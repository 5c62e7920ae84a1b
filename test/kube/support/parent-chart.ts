// Creates the chart of an application that has charts/insi as a dependency.
import { cp, mkdir, mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { CHART } from './cluster-tools.ts'

/** Returns a new temporary directory, which the caller deletes. `templates` has the content of each template by its file name. */
export async function createParentChart(templates: Readonly<Record<string, string>> = {}): Promise<string> {
  const folder = await mkdtemp(path.join(tmpdir(), 'insi-parent-'))
  const dependencies = [{ name: 'insi', version: '*', condition: 'insi.enabled' }]
  const chart = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }
  await writeFile(path.join(folder, 'Chart.yaml'), JSON.stringify(chart))
  await cp(CHART, path.join(folder, 'charts/insi'), { recursive: true })
  await mkdir(path.join(folder, 'templates'))
  for (const [name, text] of Object.entries(templates)) await writeFile(path.join(folder, 'templates', name), text)
  return folder
}
