// What to do about a problem: the runbook from the documentation, because a node that has a problem may have no access to the internet.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import RUNBOOKS from 'insi-runbooks'
import { Button, Dialog } from './parts.tsx'

export function RunbookLink({ name }: { readonly name: string }) {
  const [isOpen, setOpen] = useState(false)
  const text = RUNBOOKS[name]
  if (text === undefined) return <code>docs/runbooks/{name}.md</code>
  return (
    <>
      <Button label="What to do" class="small" onClick={() => setOpen(true)} />
      {isOpen ? (
        <Dialog title={name} onClose={() => setOpen(false)}>
          <div class="runbook">{text.split(/^```(?:sh|promql|yaml)?\n/m).map(blockOf)}</div>
        </Dialog>
      ) : null}
    </>
  )
}

/** Text and code blocks alternate. */
function blockOf(block: string, at: number): ComponentChildren {
  if (at % 2 === 1) return <pre key={at}>{block}</pre>
  return block
    .trim()
    .split(/\n\n+|\n(?=- |\d\. )/)
    .map((line) =>
      line.startsWith('#') ? (
        <h3 key={line}>{line.replace(/^#+ /, '')}</h3>
      ) : (
        <p key={line}>{inline(line.replace(/^- /, '• '))}</p>
      ),
    )
}

/** Marks code, and keeps only the text of links. */
export function inline(text: string): ComponentChildren {
  const plain = text.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
  return plain.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))
}
