// The quorum for each number of voters. It is written out, so that tests do not share a mistake with the code.
export const QUORUMS = [
  { voters: 1, quorum: 1 },
  { voters: 2, quorum: 2 },
  { voters: 3, quorum: 2 },
  { voters: 4, quorum: 3 },
  { voters: 5, quorum: 3 },
  { voters: 6, quorum: 4 },
  { voters: 7, quorum: 4 },
]

/** The numbers from `first` to `last`, including both. */
export const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at)
