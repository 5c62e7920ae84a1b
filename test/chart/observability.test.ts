// The alerts use series that exist, with labels that they have.
import { ALERT_GROUPS, RECORDING_RULES, alertsOn } from '../../scripts/chart-alerts.ts'
import { inOrderOfPrecedence, silencesOf, yieldsTo } from '../../scripts/alerts/precedence.ts'
import { renderAlertsDocument } from '../../scripts/generate-chart-rules.ts'
import { faultsOf } from './series-check.ts'

const alerts = Object.values(ALERT_GROUPS).flat()

describe('the alerts', () => {
  test('use only series of the catalog, and so do the recording rules', () => {
    const records = RECORDING_RULES.map(({ record }) => record)
    const expressions = [...alerts, ...alertsOn('machines', alerts), ...RECORDING_RULES].map(
      ({ expression }) => expression,
    )
    expect(expressions.flatMap((expression) => faultsOf(expression, records))).toEqual([])
  })

  test('yield only to earlier alerts that are at least as severe, so that one always pages', () => {
    const before = new Map<string, string>()
    for (const { name, severity } of inOrderOfPrecedence(alerts)) {
      expect(yieldsTo(name).filter((other) => !['critical', severity].includes(before.get(other) ?? ''))).toEqual([])
      before.set(name, severity)
    }
    expect(alerts.flatMap(silencesOf).flatMap((clause) => faultsOf(clause))).toEqual([])
  })

  test('each have a unique name and a line in the document', () => {
    const names = alerts.map(({ name }) => name)
    expect(new Set(names).size).toBe(names.length)
    const document = renderAlertsDocument()
    expect(names.filter((name) => !document.includes(`[${name}](../runbooks/${name}.md)`))).toEqual([])
  })
})
