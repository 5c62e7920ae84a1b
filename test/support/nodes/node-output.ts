// Remembers the node processes of the current test, so that its report has the end of their logs if it fails.
import type { ChildProcess } from 'node:child_process'

const LINES_MAX = 20
/** Empty lines, probes and ordinary requests would push everything else out. */
const ROUTINE = /^$|"path":"\/readyz"|"level":"info".*"requestId"/

/** By data directory. */
const nodes = new Map<string, { readonly child: ChildProcess; readonly output: () => string }>()

export function rememberNode(directory: string, child: ChildProcess, output: () => string): void {
  nodes.set(directory, { child, output })
}

export function forgetEndedNodes(): void {
  for (const [directory, { child }] of nodes) if ((child.exitCode ?? child.signalCode) !== null) nodes.delete(directory)
}

/** One error for each node, because that is what Jest reports. */
export function outputOfNodes(): Error[] {
  return Array.from(nodes, ([directory, { output }]) => {
    const lines = output()
      .split('\n')
      .filter((line) => !ROUTINE.test(line))
    const text = [`The end of the log of ${directory}:`, ...lines.slice(-LINES_MAX)].join('\n')
    return Object.assign(new Error(text), { stack: text })
  })
}
