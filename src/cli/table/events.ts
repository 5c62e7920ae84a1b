// The commands for events.
import { commandsOf, parameter } from '../command.ts'
import { flag } from '../flags.ts'

const TOPIC = parameter('<topic>', 'The topic.')

const SINCE = flag(
  '--since <id>',
  'Resume after this event ID. 0 starts with the oldest available event. By default, only new events are printed.',
  { type: 'integer' },
)

export const EVENT_COMMANDS = commandsOf('key', {
  publish: {
    summary: 'Publish an event.',
    args: [
      TOPIC,
      parameter('<data>', 'JSON. Anything else is sent as a string. Use - to read it from stdin.', {
        content: 'private',
      }),
    ],
    examples: {
      [`insic publish orders '{"id":7}'`]: 'sends an object',
      'insic publish orders hello': 'sends the string "hello"',
      'insic publish orders - < order.json': 'sends stdin',
    },
    load: async () => (await import('../actions/events.ts')).publish,
  },
  subscribe: {
    summary: 'Print events as they arrive, one per line.',
    details:
      'Exits with 0 after Ctrl-C, a purge, a shake or the shutdown of its node, and with 1 if the subscription is lost in another way. The last message on stderr shows the event ID to pass to --since. If events are no longer available, a message on stderr says which ones were missed. With -o json, each event includes its ID.',
    args: [
      parameter(
        '<topic>',
        'The topic. * matches one dot-separated word, and > or :* at the end matches all remaining words.',
      ),
    ],
    flags: [SINCE],
    flagsAround: true,
    failure: 'Subscription failed',
    examples: {
      'insic subscribe orders': 'prints "Received event on topic ..."',
      'insic -o json subscribe orders | jq .data': 'one JSON object per line',
      'insic subscribe orders --since 73728': 'includes everything published after that event',
    },
    load: async () => (await import('../actions/events.ts')).subscribe,
  },
  purge: {
    summary: "Close your tenant's subscriptions on one node.",
    examples: { 'insic --target node1 purge': 'only the subscriptions on node1' },
    load: async () => (await import('../actions/events.ts')).purge,
  },
  shake: {
    summary: "Close your tenant's subscriptions on all nodes and reset their count.",
    examples: { 'insic shake': 'prints how many there were' },
    load: async () => (await import('../actions/events.ts')).shake,
  },
})
