// Lists all Grafana dashboards, and the queries in them.
import type { Board } from './board.ts'
import { CLUSTER_BOARD } from './cluster.ts'
import { NODE_BOARD } from './node.ts'
import { TENANTS_BOARD } from './tenants.ts'

export const BOARDS: readonly Board[] = [CLUSTER_BOARD, NODE_BOARD, TENANTS_BOARD]

export interface BoardQuery {
  /** Dashboard and panel, for error messages. */
  readonly location: string
  /** May contain Grafana variables such as `$namespace`. */
  readonly expression: string
}

export function queriesOf(board: Board): BoardQuery[] {
  const panels = board.rows.flatMap((row) => row.panels)
  return [
    ...panels.flatMap(({ queries, title }) =>
      queries.map(({ expression }) => ({ location: `${board.title} / ${title}`, expression })),
    ),
    ...board.annotations.map(({ expression, name }) => ({
      location: `${board.title} / annotation ${name}`,
      expression,
    })),
  ]
}
