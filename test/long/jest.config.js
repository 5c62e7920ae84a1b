// `npm run test:long`: the simulations, and the files named *.long.test.ts. They run inside one process, but take long.
import base from '../../jest.config.js'
import { useDeadlines } from '../support/deadlines.ts'

export default {
  ...base,
  ...useDeadlines('slow'),
  rootDir: '../..',
  testMatch: ['<rootDir>/test/sim/**/*.test.ts', '<rootDir>/test/**/*.long.test.ts'],
  testPathIgnorePatterns: [],
}
