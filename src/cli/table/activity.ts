// The commands that show a tenant what its application does.
import { ACTIVITY_COLLECTIONS_MAX, ACTIVITY_ROWS_MAX } from '../../contract/limits.ts'
import { commandsOf } from '../command.ts'
import { flag } from '../flags.ts'

const rows = (defaultText: string) =>
  flag('--rows <n>', 'Number of rows to show.', { type: 'integer', isCount: true, defaultText })
/** For rankings, in which only the first rows matter. */
const ROWS = rows('20')

export const ACTIVITY_COMMANDS = commandsOf('key', {
  activity: {
    summary: 'Show what your application does, on all nodes together.',
    details:
      'These commands need an API key or a ServiceAccount that may read everything. For quotas and refused requests, use `tenant limits --report`. See docs/reference/ON-CALL.md.',
    flags: [rows('5')],
    examples: { 'insic activity': 'the first rows of each list' },
    load: async () => (await import('../actions/activity.ts')).activity,
  },
  'activity queues': {
    summary: 'List the longest lists, sorted sets and streams, with their growth.',
    details: 'Those that grow or lag come first, even if others are longer.',
    flags: [rows(String(ACTIVITY_COLLECTIONS_MAX))],
    examples: { 'insic activity queues': 'also shows the lag of consumer groups' },
    load: async () => (await import('../actions/activity.ts')).queues,
  },
  'activity clients': {
    summary: 'List the connected clients, most recently active first.',
    flags: [rows(String(ACTIVITY_ROWS_MAX))],
    examples: { 'insic activity clients': 'Redis connections, subscribers, watches and live views' },
    load: async () => (await import('../actions/activity.ts')).clients,
  },
  'activity slow': {
    summary: 'List slow scripts and commands in groups, longest run first.',
    details:
      'RAN MS is the running time of all COUNT commands together, and LONGEST that of a single one. WAITED is the longest wait.',
    flags: [ROWS],
    examples: { 'insic activity slow': 'Redis commands and HTTP requests that took at least 100 ms' },
    load: async () => (await import('../actions/activity.ts')).slow,
  },
  'activity hot-keys': {
    summary: 'List the keys that are used most.',
    flags: [ROWS],
    examples: { 'insic activity hot-keys': 'reads and writes per second within the last minute' },
    load: async () => (await import('../actions/activity.ts')).hotKeys,
  },
  monitor: {
    summary: "Print your tenant's commands as they run, like MONITOR in Redis.",
    details: 'Runs until you press Ctrl-C. If the node ends the stream, the exit code is 1.',
    examples: { 'insic monitor | grep user:7': 'everything that happens to one key' },
    load: async () => (await import('../actions/activity.ts')).monitor,
  },
})
