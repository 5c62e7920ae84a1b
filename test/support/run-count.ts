// How often to repeat a test with other input: `count` times in `.ci/run --all`, and a tenth of that elsewhere.
export const runCount = (count: number): number =>
  process.env['ALL_CASES'] === undefined ? Math.ceil(count / 10) : count

/** For tests with many similar or slow cases: all of them in `.ci/run --all`, and a fifth elsewhere, spread over the list. */
export const sampled = <Case>(cases: readonly Case[]): readonly Case[] =>
  process.env['ALL_CASES'] === undefined ? cases.filter((_, at) => at % 5 === 0) : cases
