// `npm test -- --config test/binary/jest.config.js`: tests the executable in build/, and the README. Run `make all` first.
import base from '../cluster/jest.config.js'

export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/test/binary/**/*.test.ts'],
}
