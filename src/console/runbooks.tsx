// What to do about a problem: the runbook from the documentation, because a node that has a problem may have no access to the internet.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import RUNBOOKS from 'insi-runbooks'
import { Button, Dialog } from './parts.tsx'

/** The commands that are meant for the node with the problem. The runbooks call it `insi-1`. */
const NODE_IN_COMMAND = /(?<=`(?:checks|disk|erase|logs|restart|status|kubectl -n insi delete pod) )insi-1\b/g
const LINK = /\[([^\]]*)\]\(([^)]*)\)/

type Open = (name: string) => void

/** `nodeId` is the node with the problem, if it is a single one. */
export function RunbookLink({ name, nodeId }: { readonly name: string; readonly nodeId: string | undefined }) {
  // The runbooks that the user has followed. The last one is shown.
  const [path, setPath] = useState<readonly string[]>([])
  if (RUNBOOKS[name] === undefined) return <code>docs/runbooks/{name}.md</code>
  const [shown, previous] = path.toReversed()
  const text = (RUNBOOKS[shown ?? name] ?? '').replaceAll(NODE_IN_COMMAND, (example) => nodeId ?? example)
  const open: Open = (next) => setPath([...path, next])
  return (
    <>
      <Button label="What to do" class="small" onClick={() => setPath([name])} />
      {shown !== undefined && (
        <Dialog key={shown} title={shown} onClose={() => setPath([])}>
          {previous !== undefined && (
            <Button label={`← ${previous}`} class="small secondary" onClick={() => setPath(path.slice(0, -1))} />
          )}
          <div class="runbook">
            {text.split(/^```(?:sh|promql|yaml)?\n/m).map((block, at) => blockOf(block, at, open))}
          </div>
        </Dialog>
      )}
    </>
  )
}

/** Text and code blocks alternate. */
function blockOf(block: string, at: number, open: Open): ComponentChildren {
  if (at % 2 === 1) return <pre key={at}>{block}</pre>
  return block
    .trim()
    .split(/\n\n+|\n(?=- |\d\. )/)
    .map((line) =>
      line.startsWith('#') ? (
        <h3 key={line}>{line.replace(/^#+ /, '')}</h3>
      ) : (
        <p key={line}>{inline(line.replace(/^- /, '• '), open)}</p>
      ),
    )
}

/** Marks code. A link to a runbook opens it, and one to another page of the manual names that page. */
export function inline(text: string, open?: Open): ComponentChildren {
  const withCode = (plain: string) =>
    plain.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))
  // Text, the label of a link and its target alternate.
  return text.split(LINK).map((part, at, parts) => {
    if (at % 3 !== 1) return at % 3 === 0 ? withCode(part) : null
    const target = parts[at + 1] ?? ''
    const name = target.replace(/\.md$/, '')
    if (open !== undefined && RUNBOOKS[name] !== undefined)
      return <Button key={at} label={part} class="link" onClick={() => open(name)} />
    return withCode(target.startsWith('../') ? `${part} (\`docs/${target.slice(3).replace(/#.*/, '')}\`)` : part)
  })
}
