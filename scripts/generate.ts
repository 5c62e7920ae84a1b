// `npm run generate`: writes all generated files that do not need helm. Tests fail if they are out of date.
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { renderApiDocs } from './generate-api-docs.ts'
import { renderChartReadme } from './generate-chart-readme.ts'
import { renderAlertFiles } from './generate-chart-rules.ts'
import { renderChartFiles } from './generate-chart-values.ts'
import { renderCliDocs } from './generate-cli-docs.ts'
import { renderConfigDocs } from './generate-config-docs.ts'
import { renderDashboards } from './generate-dashboards.ts'
import { renderLimitsDocs } from './generate-limits-docs.ts'
import { renderMetricsDocs } from './generate-metrics-docs.ts'
import { renderReadmeFigures } from './generate-readme-figures.ts'
import { renderReadCommands, renderRedisDocs } from './generate-redis-lists.ts'
import { renderRunbooks } from './generate-runbooks.ts'
import { renderSurface } from './generate-surface.ts'
import { ROOT } from './markdown.ts'
import type { GeneratedFile } from './markdown.ts'

export const generatedFiles = async (): Promise<GeneratedFile[]> => [
  await renderApiDocs(),
  await renderCliDocs(),
  ...(await renderConfigDocs()),
  ...(await renderLimitsDocs()),
  await renderMetricsDocs(),
  await renderRedisDocs(),
  renderReadCommands(),
  await renderReadmeFigures(),
  ...renderRunbooks(),
  ...renderAlertFiles(),
  ...renderDashboards(),
  ...renderChartFiles(),
  await renderChartReadme(),
]

if (import.meta.filename === process.argv[1]) {
  for (const file of [...(await generatedFiles()), ...(await renderSurface())])
    await writeFile(path.join(ROOT, file.path), file.content)
}
