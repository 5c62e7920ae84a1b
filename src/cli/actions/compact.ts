// cluster compact: shows the progress of each node, and what is left at the end.
import { Cluster } from '../../client/cluster.ts'
import type { CommandContext } from '../command.ts'

export async function compact(context: CommandContext): Promise<void> {
  let shown = ''
  const nodes = await new Cluster(context.http()).compact({
    ignoreArchive: context.flags['ignore-archive'] === true,
    onProgress: ({ nodeId, text }) => {
      const line = `${nodeId}: ${text}`
      if (line !== shown) context.inform((shown = line))
    },
  })
  const lines = [
    `Deleted and overwritten data is gone from ${nodes.map(({ nodeId }) => nodeId).join(', ')}.`,
    ...nodes.flatMap(({ left, nodeId }) =>
      left.map((text) => ({ text: `Left on ${nodeId}: ${text}`, color: 'yellow' as const })),
    ),
    'Backups, the archive, kept events, names of keys and free disk blocks are not affected. See docs/ERASURE.md.',
  ]
  context.result(lines, { nodes: nodes.map(({ left, nodeId }) => ({ node_id: nodeId, left })) })
}
