// Runs unchanged programs on three nodes. Needs traefik, prometheus-redis-exporter, go, java, mvn, and python3 with pip.
import queues from '../queues/jest.config.js'

export default { ...queues, testMatch: ['<rootDir>/test/applications/**/*.test.ts'], testTimeout: 600_000 }
