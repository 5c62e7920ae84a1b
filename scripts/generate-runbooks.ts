// Writes the top part of each runbook from scripts/alerts/, and keeps everything from "Fix" on, which is written by hand.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { toolsOf } from './alerts/runbook-shell.ts'
import { ALERT_GROUPS } from './chart-alerts.ts'
import type { AlertRule } from './chart-alerts.ts'
import { ROOT } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

/** The summary without the values of a specific alert. */
export const plainSummary = ({ summary }: AlertRule): string =>
  summary
    .replace(/\{\{ if \$value \}\}.*\{\{ else \}\}(.*)\{\{ end \}\}/, '$1')
    .replace(/\{\{ if .*?\}\}(.*)\.\{\{ else \}\}The (.*)\{\{ end \}\}/, '$1, or the $2')
    .replace('{{ $labels.failure }}', 'image, crash, memory or another cause')
    .replace('{{ $labels.cause }}', 'disk, network or processor')
    .replaceAll(/(\w+) \{\{ \$labels\.\1 \}\}/g, 'one $1')
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, 'the $1')
    .replaceAll('the pod', 'the node')
    .replaceAll(/\{\{ \$value[^}]*\}\}/g, 'N')
    .replace(/^the /, 'The ')

function headOf(rule: AlertRule, page: string): string {
  const shell = toolsOf(page).length === 0 ? '' : ' [Prepare your shell](../reference/ALERTS.md#prepare-your-shell).'
  const text = `<!-- Generated up to "Fix". -->\n\n# ${rule.name}\n\n**${rule.severity}**: ${plainSummary(rule)}${shell}\n\n`
  return text.replaceAll('NAMESPACE', 'insi').replaceAll('RELEASE', 'insi')
}

/** Returns `page` with its generated part replaced. Throws if the part that is written by hand is missing. */
function renderRunbook(rule: AlertRule, page: string): string {
  const at = page.indexOf('## Fix\n')
  if (at === -1) throw new Error(`docs/runbooks/${rule.name}.md has no heading "Fix". Write that part first.`)
  const written = page.slice(at)
  return headOf(rule, written) + written
}

/** Returns the current content of all runbooks. */
export const renderRunbooks = (): GeneratedFile[] =>
  Object.values(ALERT_GROUPS)
    .flat()
    .map((rule) => {
      const file = `docs/runbooks/${rule.name}.md`
      return { path: file, content: renderRunbook(rule, readFileSync(path.join(ROOT, file), 'utf8')) }
    })
