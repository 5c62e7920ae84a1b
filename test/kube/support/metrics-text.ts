// Parses the metrics of a node or the reconciler.

interface Sample {
  readonly name: string
  /** Without braces. Empty if there are no labels. */
  readonly labels: string
  readonly value: number
}

/** Parses the response of /metrics. */
export function samplesOf(text: string): Sample[] {
  return text.split('\n').flatMap((line) => {
    const [, name, labels = '', value] = /^([a-z_]+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? []
    return name === undefined ? [] : [{ name, labels, value: Number(value) }]
  })
}

/** Returns the sum of a metric over all labels. NaN if the metric does not exist, so that every comparison is false. */
export function sumOf(text: string, name: string): number {
  const values = samplesOf(text).filter((sample) => sample.name === name)
  return values.length === 0 ? Number.NaN : values.reduce((sum, { value }) => sum + value, 0)
}
