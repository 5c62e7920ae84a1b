// Commands for the connection, for named clusters and for insic itself.
import { commandsOf, parameter } from '../command.ts'
import { SHELLS } from '../completion.ts'
import { flag } from '../flags.ts'

export const INSIC_COMMANDS = commandsOf('nothing', {
  ping: {
    summary: 'Check your API key and show which node answers.',
    access: 'key',
    examples: { 'insic ping': 'shows tenant, leader, node and uptime', 'insic --target node2 ping': 'asks node2' },
    load: async () => (await import('../actions/session.ts')).ping,
  },
  'root-key': {
    summary: 'Print the root key, which is derived from the instance secret.',
    access: 'configuration',
    failure: 'Deriving the root key failed',
    examples: { 'ROOT_KEY=$(insic root-key)': 'uses cluster.yaml or INSI_INSTANCE_SECRET' },
    load: async () => (await import('../actions/session.ts')).rootKey,
  },
  completion: {
    summary: 'Print a completion script.',
    args: [parameter('<shell>', `${SHELLS.join(', ')}.`, { choices: SHELLS })],
    examples: {
      'source <(insic completion bash)': 'for the current shell',
      'insic completion zsh > "${fpath[1]}/_insic"': 'for all zsh sessions',
      'insic completion fish > ~/.config/fish/completions/insic.fish': 'for all fish sessions',
    },
    load: async () => (await import('../actions/session.ts')).completion,
  },
  help: {
    summary: 'Show help for insic or a command.',
    args: [parameter('[command...]', 'The command.')],
    examples: { 'insic help cache get': 'same as insic cache get --help' },
    load: async () => (await import('../actions/session.ts')).help,
  },
  version: {
    summary: 'Print the versions of insic and Node.js.',
    examples: { 'insic version': 'insi 0.9.0 ...' },
    load: async () => (await import('../actions/session.ts')).version,
  },
})

const NAME = parameter('<name>', 'The name of the context.')

const FAILURE = 'Changing the contexts failed'

export const CONTEXT_COMMANDS = commandsOf('nothing', {
  'context add': {
    summary: 'Save the address and API key of a cluster under a name.',
    details:
      'Asks for the API key, or reads it from stdin. It is saved in ~/.config/insi/contexts.json, which only you can read. The first context becomes the current one.',
    args: [NAME, parameter('<address>', 'The public address of a node or load balancer.')],
    flags: [flag('--private <address>', 'The private address, for administration.')],
    failure: FAILURE,
    examples: {
      'insic context add production https://insi.example.org': 'asks for the API key',
      'insic context add local localhost:8080 < key.txt': 'for scripts',
    },
    load: async () => (await import('../contexts.ts')).addContext,
  },
  'context use': {
    summary: 'Select the context that insic uses by default.',
    args: [NAME],
    failure: FAILURE,
    details: 'To use another one for a single command, add --context to that command.',
    examples: { 'insic context use production': 'from now on' },
    load: async () => (await import('../contexts.ts')).useContext,
  },
  'context list': {
    summary: 'List the contexts. An asterisk marks the current one.',
    failure: FAILURE,
    examples: { 'insic context list': 'shows names and addresses, but no API keys' },
    load: async () => (await import('../contexts.ts')).listContexts,
  },
  'context remove': {
    summary: 'Remove a context and its API key from this machine.',
    args: [NAME],
    failure: FAILURE,
    examples: { 'insic context remove production': 'the API key itself stays valid' },
    load: async () => (await import('../contexts.ts')).removeContext,
  },
})
