// Checks whether a commit can be released: no uncommitted changes, and the same version in all files.
import { parse } from 'yaml'

export interface Sources {
  /** Output of `git status --porcelain`. */
  readonly changes: string
  readonly packageJson: string
  readonly packageLock: string
  readonly chart: string
  readonly changelog: string
  /** File names in test/kube/released. */
  readonly recorded: readonly string[]
}

interface Versioned {
  readonly version: string
}

export const versionOf = (packageJson: string): string => (JSON.parse(packageJson) as Versioned).version

/** Returns the reasons why the commit cannot be released. */
export function faultsOf(sources: Sources): string[] {
  const version = versionOf(sources.packageJson)
  const chart = parse(sources.chart) as {
    readonly version: string
    readonly appVersion: string
    readonly annotations: Readonly<Record<string, string>>
  }
  const heading = /^## (\S+(?: \(unreleased\))?)/m.exec(sources.changelog)?.[1]
  const record = `chart-${version}.json`
  const faults: (string | false)[] = [
    sources.changes.trim() !== '' && `the working tree has changes:\n${sources.changes.trimEnd()}`,
    !/^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$/.test(version) && `package.json has an invalid version: ${version}`,
    versionOf(sources.packageLock) !== version && `package-lock.json says ${versionOf(sources.packageLock)}`,
    chart.version !== version && `charts/insi/Chart.yaml says version: ${chart.version}`,
    chart.appVersion !== version && `charts/insi/Chart.yaml says appVersion: ${chart.appVersion}`,
    chart.annotations['artifacthub.io/images']?.includes(`image: insi:${version}`) !== true &&
      `artifacthub.io/images in charts/insi/Chart.yaml has no insi:${version}`,
    heading !== version && `the first heading of CHANGELOG.md is ${heading ?? 'missing'}`,
    !sources.recorded.includes(record) &&
      `test/kube/released has no ${record}. Run: npx node scripts/chart-immutable-fields.ts > test/kube/released/${record}`,
  ]
  return faults.filter((fault) => fault !== false)
}
