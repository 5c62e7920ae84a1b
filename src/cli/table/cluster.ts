// The commands for operating the cluster: its members, its backups, and what its nodes are doing.
import { LOG_LEVELS } from '../../base/log.ts'
import { commandsOf, parameter } from '../command.ts'
import { flag } from '../flags.ts'

const NODE = parameter('<node>', 'The name of the node.')
const ADDRESS = parameter('<raft_address>', 'host:port of its Raft listener.')
const LOCATION = parameter('<location>', 'The directory, or s3://BUCKET/PREFIX/.', { content: 'path' })

const PLAN = flag('--plan', 'Dry run: show what would happen without changing anything.')
const INCARNATION = flag('--incarnation <text>', 'Which incarnation of the node, if it has several.')
const MEMBER = flag('--member <text>', 'Member ID (node/incarnation). Defaults to the node at raft_address.')
const FORCE = flag(
  '--force',
  'Remove a healthy voter even if another voter is down. A quorum must still be able to commit the change.',
)

export const CLUSTER_COMMANDS = commandsOf('root', {
  'cluster status': {
    summary: 'Show the leader, the quorum and all members.',
    details:
      'Exits with 0 if every voter can store data, 3 if the cluster works but a voter is down or cannot store data, and 4 if the node that responds reaches no quorum. If no node responds, the state is unknown, and it exits with 1.',
    failure: 'Getting the cluster status failed',
    examples: {
      'insic --root cluster status': 'as seen by the leader',
      'insic --root --target node2 cluster status': 'asks node2, which asks the leader',
    },
    load: async () => (await import('../actions/cluster.ts')).status,
  },
  'cluster members': {
    summary: 'List all members with their role, lag and incarnation.',
    details: 'A node is a leader, follower or learner, and up or down. In scripts, use -o json.',
    failure: 'Listing the members failed',
    examples: { 'insic --root cluster members': 'one line per member' },
    load: async () => (await import('../actions/cluster.ts')).members,
  },
  'cluster plan': {
    summary: 'Show how a membership change would affect the quorum (dry run).',
    details: 'Exits with 1 if the change would be rejected.',
    args: [
      parameter('<step>', 'add, promote, demote, remove or transfer.'),
      parameter('[node]', 'The name of the node.'),
      parameter('[raft_address]', 'host:port of its Raft listener.'),
    ],
    flags: [INCARNATION, MEMBER, FORCE],
    failure: 'Planning failed',
    examples: { 'insic --root cluster plan remove node2': 'voters and quorum before and after' },
    load: async () => (await import('../actions/cluster.ts')).showNextStep,
  },
  'cluster add': {
    summary: 'Add a running node as a learner. It becomes a voter once it has caught up.',
    args: [NODE, ADDRESS],
    flags: [MEMBER, PLAN],
    failure: 'Adding the node failed',
    examples: { 'insic --root cluster add node3 10.0.0.4:7003': 'the address at which the other nodes reach it' },
    load: async () => (await import('../actions/cluster.ts')).stepCommand('add'),
  },
  'cluster promote': {
    summary: 'Promote a learner to a voter.',
    args: [NODE],
    flags: [INCARNATION, PLAN],
    failure: 'Promoting the node failed',
    examples: {
      'insic --root cluster promote node3': 'only needed after a demote; new nodes are promoted automatically',
    },
    load: async () => (await import('../actions/cluster.ts')).stepCommand('promote'),
  },
  'cluster demote': {
    summary: 'Demote a voter to a learner.',
    args: [NODE],
    flags: [INCARNATION, PLAN],
    failure: 'Demoting the node failed',
    examples: { 'insic --root cluster demote node3': 'keeps its data, but has no vote until it is promoted' },
    load: async () => (await import('../actions/cluster.ts')).stepCommand('demote'),
  },
  'cluster remove': {
    summary: 'Remove a member from the cluster.',
    args: [NODE],
    flags: [INCARNATION, FORCE, PLAN],
    failure: 'Removing the node failed',
    examples: {
      'insic --root cluster remove node2': 'rejected if the remaining nodes would have no quorum',
      'insic --root cluster remove node2 --plan': 'shows the effect on the quorum',
    },
    load: async () => (await import('../actions/cluster.ts')).stepCommand('remove'),
  },
  'cluster release': {
    summary: 'Prepare a node for the deletion of its disk.',
    details:
      'Exits with 0 only if the disk can be deleted. Hands over the leadership and demotes the node, unless the cluster needs its vote, or is still copying files from it. With an empty disk, the node joins as a new member. To keep the disk after all, run cluster promote.',
    args: [NODE],
    flags: [flag('--former', 'Also succeed if no member has this name, for example after the node was removed.')],
    failure: 'Releasing the disk failed',
    examples: { 'insic --root cluster release node2': 'safe to repeat' },
    load: async () => (await import('../actions/release-disk.ts')).release,
  },
  'cluster transfer': {
    summary: 'Transfer leadership to another node.',
    args: [parameter('[node]', 'The new leader (default: the up-to-date voter whose name ends in the lowest number).')],
    flags: [PLAN],
    failure: 'Transferring leadership failed',
    examples: { 'insic --root cluster transfer node1': 'makes node1 the leader' },
    load: async () => (await import('../actions/cluster.ts')).stepCommand('transfer'),
  },
  'cluster compact': {
    summary: 'Remove deleted and overwritten data from the files of all nodes.',
    details:
      'Takes one node at a time, while all keep serving. Exits with 0 only if every member was compacted. You can interrupt and repeat it. Backups and the archive keep their copies.',
    flags: [flag('--ignore-archive', 'Forget the archiver until it runs again. The archive can get a gap.')],
    failure: 'The compaction is incomplete',
    examples: { 'insic --root cluster compact': 'shows the progress, and names what it leaves' },
    load: async () => (await import('../actions/compact.ts')).compact,
  },
  'cluster backup': {
    summary: 'Back up the whole cluster to a file without downtime.',
    details:
      'The backup contains every write acknowledged before it started. It gets its final name only once it is complete and verified. To restore it, run insid restore. The instance secret is not part of the backup. With the same one, the root key and signed tokens remain valid.',
    args: [
      parameter(
        '<destination>',
        'A file, a directory, s3://BUCKET/PREFIX/, or - for stdout. In a directory or bucket, the file is named after the cluster and the time.',
        { content: 'path' },
      ),
    ],
    flags: [
      flag('--keep <count>', 'After the backup, keep only this many backups of this cluster in the directory.', {
        type: 'integer',
      }),
    ],
    failure: 'The backup failed',
    examples: {
      'insic --root cluster backup /backups/': 'the name contains the cluster and the time',
      'insic --root cluster backup --keep 7 /backups/': 'keeps the newest seven',
      'insic --root cluster backup now.insi': 'writes this file',
    },
    load: async () => (await import('../actions/backup.ts')).backup,
  },
  'cluster archive': {
    summary: 'Keep copying the log to the backups, so that you can restore any point in time.',
    details:
      'Runs until it is stopped, and retries after errors. The next run continues where this one ended. After the signal to stop, it keeps running for up to INSI_ARCHIVE_LINGER_MS milliseconds, until the nodes have stopped or another archiver has taken over.',
    args: [LOCATION],
    failure: 'Archiving the log failed',
    examples: { 'insic --root cluster archive /backups/': 'writes to /backups/log/ every five seconds' },
    load: async () => (await import('../actions/log-archive.ts')).archiveLog,
  },
  'cluster backups': {
    summary: 'List the backups in a directory or bucket, newest last.',
    details:
      'Lists the backups of all clusters and does not contact any node. To test that a backup can be restored, use insid verify-backup.',
    args: [LOCATION],
    access: 'nothing',
    failure: 'The backups could not be listed',
    examples: { 'insic cluster backups /backups/': 'shows their name, size, age and encryption' },
    load: async () => (await import('../actions/backup.ts')).backups,
  },
  'cluster prune-backups': {
    summary: 'Delete the oldest backups of a cluster from a directory or bucket.',
    details:
      'Does not contact any node. Run insid verify-backup first, so that old backups are deleted only if the newest one works.',
    args: [LOCATION],
    flags: [
      flag('--keep <count>', 'How many backups to keep.', { type: 'integer' }),
      flag('--cluster <id>', 'The first few characters of a cluster ID, if there are backups of several clusters.'),
    ],
    access: 'nothing',
    failure: 'The backups could not be removed',
    examples: { 'insic cluster prune-backups --keep 7 /backups/': 'keeps the newest seven' },
    load: async () => (await import('../actions/backup.ts')).pruneBackups,
  },
  'cluster check-location': {
    summary: 'Tell a new node whether a backup location that it cannot read is empty.',
    details:
      'For nodes with the option backup.checkedBy. The chart runs it for backups on a volume claim. Runs until the node has a cluster, or has been told that the location has data.',
    args: [LOCATION, parameter('<node>', 'The default leader.')],
    access: 'configuration',
    failure: 'Checking the location failed',
    examples: { 'insic cluster check-location /backups/ node0': 'lets node0 start if there are no backups' },
    load: async () => (await import('../actions/check-location.ts')).checkLocation,
  },
  'cluster leave-gate': {
    summary: 'Prepare a node for shutdown: hand over its leadership and wait until the cluster can do without it.',
    details:
      'Intended for preStop hooks. Connects directly to the node, using the root key from the configuration. If several nodes are shutting down, they stop one at a time. Exits with 0 once the node can stop, or with 3 after the timeout. If the rest of the cluster keeps running and needs the node for its quorum, the timeout is extended by up to INSI_QUORUM_WAIT_MS milliseconds. Does not remove the node from the cluster.',
    args: [
      parameter(
        '[node]',
        'The node that is about to stop. Defaults to the host name, which is the pod name on Kubernetes.',
      ),
    ],
    flags: [
      flag('--timeout-ms <n>', 'How long to wait, 0 to 600000.', { type: 'integer', defaultText: '10000' }),
      flag('--removal-timeout-ms <n>', 'How long to wait if the node is being removed. Default: --timeout-ms.', {
        type: 'integer',
      }),
      flag(
        '--linger-ms <n>',
        'Wait at least this long, so that load balancers stop using the node, unless all nodes stop. Without --reconciler, it counts from the release, as far as --timeout-ms allows.',
        {
          type: 'integer',
          defaultText: '0',
        },
      ),
      flag(
        '--reconciler <url>',
        'URL of insi-reconciler. If the node is being removed by scaling down, wait until it has left the cluster.',
      ),
    ],
    access: 'configuration',
    failure: 'The leave gate failed',
    examples: { 'insic cluster leave-gate node2': 'run this before stopping node2' },
    load: async () => (await import('../actions/leave-gate.ts')).leaveGate,
  },
  join: {
    summary: 'Add a node to an existing cluster as a voter.',
    details:
      'Both nodes must be in the configuration. Returns once the new node is a voter. Uses the root key from the configuration.',
    args: [
      parameter('<leader_node>', 'The leader, or any other node of the cluster.'),
      parameter('<follower_node>', 'The node to add. It must be running.'),
    ],
    access: 'configuration',
    examples: { 'insic join node0 node3': 'safe to repeat' },
    load: async () => (await import('../actions/cluster.ts')).join,
  },
})

export const OBSERVING_COMMANDS = commandsOf('root', {
  top: {
    summary: 'Show nodes, load and the busiest tenants, updated live.',
    details:
      'Refreshes every two seconds until you press q. READ and WRITE are the 99th percentile latencies of each node. 100% CPU is one processor core. LAG counts the entries that a node still has to receive, and is - if that is unknown. With -o json or --once, prints once and exits.',
    flags: [
      flag('--once', 'Print once and exit.'),
      flag('--rows <n>', 'Number of tenants to show.', { type: 'integer', isCount: true, defaultText: '10' }),
    ],
    failure: 'Watching the cluster failed',
    examples: {
      'insic --root top': 'press q to quit',
      'insic --root -o json top': 'prints everything once, for scripts',
    },
    load: async () => (await import('../actions/top.ts')).top,
  },
  requests: {
    summary: 'Show the load over the last hour and the slowest requests.',
    details:
      'READ MS and WRITE MS are the 99th percentile latencies of reads and writes on the slowest node. To see where a slow write spends its time, see "Find out why a request is slow" in docs/reference/API-REFERENCE.md. With -o json, prints the numbers for each node in ten-second intervals.',
    flags: [
      flag('--rows <n>', 'Number of slow requests to show.', { type: 'integer', isCount: true, defaultText: '10' }),
    ],
    failure: 'Getting the requests failed',
    examples: { 'insic --root requests': 'the load in five-minute intervals' },
    load: async () => (await import('../actions/observing.ts')).requests,
  },
  audit: {
    summary: 'Show who changed API keys, quotas or cluster members, or flushed a database.',
    details:
      'The newest change comes first. With -o json, also prints the IDs of the API keys and requests. See "Audit log" in docs/reference/API-REFERENCE.md.',
    flags: [
      flag('--since <duration>', 'Only changes within this period, such as 24h.'),
      flag('--tenant <name>', 'Only changes to this tenant.', { formerName: 'entity' }),
      flag('--action <action>', 'Only this action, such as key.delete, or kind of action, such as key.'),
      flag('--limit <n>', 'Maximum number to show. By default, all are shown.', { type: 'integer' }),
    ],
    failure: 'Reading the audit log failed',
    examples: {
      'insic --root audit --since 24h': 'everything since yesterday',
      'insic --root audit --tenant myapp --action key': 'who created, rotated or revoked its API keys',
    },
    load: async () => (await import('../actions/observing.ts')).audit,
  },
  'log level': {
    summary: 'Show or change the log level of a running node.',
    details: 'Applies to a single node. Choose it with --target. The new level lasts until the node restarts.',
    args: [
      parameter('[level]', `${LOG_LEVELS.join(', ')} (default: show the current level).`, { choices: LOG_LEVELS }),
    ],
    failure: 'The log level request failed',
    examples: {
      'insic --root --target node1 log level debug': 'logs every request to node1',
      'insic --root --target node1 log level': 'shows the current level',
    },
    load: async () => (await import('../actions/observing.ts')).logLevel,
  },
})
