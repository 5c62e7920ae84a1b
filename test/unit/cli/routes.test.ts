// Whoever adds an operation to the API must also add a command for it.
import { nameOf } from '../../../src/cli/command.ts'
import { ALL_COMMANDS } from '../../../src/cli/commands.ts'
import { ROUTES } from '../../../src/contract/routes.ts'

/** Routes whose command has another name. */
const COMMAND_NAMES: Readonly<Record<string, string>> = {
  'value.iterate': 'iterate prefix',
  'value.entries': 'iterate entries',
  'cache.iterate': 'cache iterate prefix',
  'cache.entries': 'cache iterate entries',
  'blob.set': 'blob upload',
  'blob.append': 'blob upload',
  'blob.received': 'blob upload',
  'blob.commit': 'blob upload',
  'blob.get': 'blob download',
  'admin.api.renewSecret': 'key renew-secret',
  'admin.api.rotate': 'tenant rotate',
  'admin.operator.create': 'operator add',
  'admin.operator.list': 'operator list',
  'admin.operator.revoke': 'operator revoke',
  'redis.command': 'redis',
  'redis.pipeline': 'redis',
  'redis.live': 'live',
  'redis.transaction': 'redis',
  'activity.collections': 'activity queues',
  'activity.monitor': 'monitor',
  'key.create': 'key add',
  'alias.set': 'alias add',
  'admin.api.create': 'api add',
  'admin.api.ensure': 'admin ensure-key',
  'admin.api.delete': 'api delete',
  'admin.entity.inBackup': 'tenant in-backup',
  'admin.entity.restore': 'entity restore',
  'admin.limits.get': 'api limits',
  'admin.limits.set': 'api set-limits',
  'admin.metrics.ops': 'admin ops',
  'cluster.log': 'cluster archive',
  'cluster.logBase': 'cluster archive',
  'cluster.logFile': 'cluster archive',
  'admin.audit': 'audit',
  'admin.log.get': 'log level',
  'admin.log.set': 'log level',
  'admin.overview': 'top',
  'admin.requests': 'requests',
  limits: 'api limits',
}
/** For people, the console, monitoring, the reconciler, libraries and code generators. */
const WITHOUT_COMMAND =
  /^(console|ops|openapi)\.|^(key\.own|key\.signing|welcome|admin\.serviceAccounts|cluster\.(testify|makeWay|replace))$/

test('every operation of the API has a command', () => {
  const commands = new Set(ALL_COMMANDS.map(nameOf))
  const missing = ROUTES.filter(({ name }) => {
    const words = name.replace(/^(value|event)\./, '').replaceAll('.', ' ')
    const usual = words.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
    return !WITHOUT_COMMAND.test(name) && !commands.has(COMMAND_NAMES[name] ?? usual)
  })
  const advice = 'add a command to src/cli/table, or name the one that uses the route in COMMAND_NAMES'
  expect(missing.map(({ name }) => `${name}: ${advice}`)).toEqual([])
})
