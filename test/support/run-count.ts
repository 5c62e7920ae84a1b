// Chooses how much to test. `.ci/run --all` sets ALL_CASES.
export const HAS_ALL_CASES = process.env['ALL_CASES'] !== undefined

/** How often to repeat a test with other input: `count` times in `.ci/run --all`, and a tenth of that elsewhere. */
export const runCount = (count: number): number => (HAS_ALL_CASES ? count : Math.ceil(count / 10))

/** `.ci/run` derives this from the committed files, and prints it. */
const SAMPLE = Number(process.env['SAMPLE'] ?? 0)

/** For tests with many similar or slow cases: all of them in `.ci/run --all`, and a fifth elsewhere, spread over the list. */
export const sampled = <Case>(cases: readonly Case[]): readonly Case[] =>
  HAS_ALL_CASES ? cases : cases.filter((_, at) => at % 5 === SAMPLE % Math.min(5, cases.length))
