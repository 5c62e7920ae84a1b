// Records in test/surface what others can depend on: routes, commands, options, exports and so on. It only adds to a file that exists, so
// test/surface/surface.test.ts fails if something disappears or changes. To accept that, delete the file and generate it again.
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { parse, stringify } from 'yaml'
import { ROOT } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'
import { clientSurface } from './surface/client.ts'
import { chartSurface, optionSurface } from './surface/configuration.ts'
import { httpSurface } from './surface/http.ts'
import { monitoringSurface } from './surface/monitoring.ts'
import { programSurface } from './surface/programs.ts'
import { redisSurface } from './surface/redis.ts'
import { extended } from './surface/surface.ts'
import type { Surface } from './surface/surface.ts'
import { withNames, withoutNames } from './surface/type-names.ts'

const STYLE = { aliasDuplicateObjects: false, lineWidth: 0, singleQuote: true } as const

export interface RecordedSurface {
  /** Relative to the checkout. */
  readonly path: string
  readonly recorded: Surface
  readonly current: Surface
}

/** What was recorded, and what the code offers now. */
export async function surfaces(): Promise<RecordedSurface[]> {
  const current: Readonly<Record<string, Surface>> = {
    chart: chartSurface(),
    client: clientSurface(),
    http: httpSurface(),
    monitoring: await monitoringSurface(),
    options: optionSurface(),
    programs: programSurface(),
    redis: redisSurface(),
  }
  return Promise.all(
    Object.entries(current).map(async ([name, surface]) => {
      const file = `test/surface/${name}.yaml`
      const stored = path.join(ROOT, file)
      const recorded = existsSync(stored) ? (parse(await readFile(stored, 'utf8')) as Surface) : {}
      return { path: file, recorded: withoutNames(recorded), current: surface }
    }),
  )
}

/** Returns the current content of the generated files. */
export const renderSurface = async (): Promise<GeneratedFile[]> =>
  (await surfaces()).map(({ current, path: file, recorded }) => ({
    path: file,
    content: stringify(withNames(extended(recorded, current)), STYLE),
  }))
