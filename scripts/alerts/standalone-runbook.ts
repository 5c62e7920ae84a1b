// A runbook for the console, which cannot follow links: it includes the shared steps and the shell functions that it uses.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { shellSetup, toolsOf } from './runbook-shell.ts'

const read = (name: string): string =>
  readFileSync(path.resolve(import.meta.dirname, `../../docs/runbooks/${name}.md`), 'utf8')

const anchorOf = (section: string): string =>
  (/^## (.*)/.exec(section)?.[1] ?? '').toLowerCase().replaceAll("'", '').replaceAll(' ', '-')

function sectionOf(name: string, anchor: string): string {
  const section = read(name)
    .split(/^(?=## )/m)
    .find((text) => anchorOf(text) === anchor)
  if (section === undefined) throw new Error(`docs/runbooks/${name}.md has no section #${anchor}`)
  return section.trimEnd()
}

export function standaloneRunbook(name: string): string {
  const page = read(name)
  const parts = new Set([page.slice(page.indexOf('## Fix\n')).trimEnd()])
  // The loop also visits the sections that it adds.
  for (const part of parts) {
    for (const [, file = '', anchor = ''] of part.matchAll(/\]\((\w+)\.md#([\w-]+)\)/g))
      parts.add(sectionOf(file, anchor))
  }
  const text = [...parts].join('\n\n')
  const tools = toolsOf(text)
  if (tools.length === 0) return text
  return `The commands use the shell functions at the end.\n\n${text}\n\n## Prepare your shell\n\n${shellSetup(tools)}`
}
