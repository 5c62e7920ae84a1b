// The commands for files.
import { commandsOf, parameter } from '../command.ts'
import type { Run } from '../command.ts'
import { flag } from '../flags.ts'

const BLOB_KEY = parameter('<key>', 'The key of the file: 1 byte to 32 KiB of text.')
const TARGET = parameter('<target>', 'The new key.')
const OVERWRITE = flag('--overwrite', 'Replace the file if the key exists.')
const HEADERS = [
  flag('--content-disposition <header>', 'The Content-Disposition of downloads, such as attachment.'),
  flag('--cache-control <header>', 'The Cache-Control of downloads, such as max-age=3600.'),
  flag('--content-language <header>', 'The Content-Language of downloads, such as de.'),
]

const blobCommand =
  (
    name:
      | 'cancel'
      | 'copy'
      | 'move'
      | 'remove'
      | 'deleteRange'
      | 'download'
      | 'entries'
      | 'groups'
      | 'iterate'
      | 'upload'
      | 'uploads'
      | 'watch',
  ) =>
  async (): Promise<Run> =>
    (await import('../actions/blobs.ts'))[name]

export const BLOB_COMMANDS = commandsOf('key', {
  'file upload': {
    formerName: 'blob upload',
    summary: 'Upload a file.',
    details:
      'If a large upload is interrupted, run the same command again within 15 minutes to continue it. A pipe survives lost connections, but a later command cannot continue it. Ctrl-C and SIGTERM remove its parts.',
    args: [BLOB_KEY, parameter('<file>', 'The local file to upload, or - for stdin.', { content: 'path' })],
    flags: [OVERWRITE, ...HEADERS],
    flagsAround: true,
    examples: {
      'insic file upload photos/1 photo.jpg': 'exits with 1 if the key already exists',
      'insic file upload photos/1 photo.jpg --overwrite': 'replaces it in one step',
      'tar cz photos | insic file upload photos.tar.gz -': 'uploads what another program writes',
    },
    load: blobCommand('upload'),
  },
  'file uploads': {
    formerName: 'blob uploads',
    summary: 'List unfinished uploads of large files.',
    details: 'Prints the key, the ID of the upload, how many bytes have arrived, and the size of the file.',
    args: [parameter('[prefix]', 'Only keys with this prefix.')],
    examples: { 'insic file uploads photos/': 'those to keys that start with photos/' },
    load: blobCommand('uploads'),
  },
  'file cancel': {
    formerName: 'blob cancel',
    summary: 'Remove the unfinished uploads to a key.',
    args: [BLOB_KEY, parameter('[upload]', 'The ID of one upload. By default, all are removed.')],
    examples: { 'insic file cancel photos/1': 'exits with 1 if there are none' },
    load: blobCommand('cancel'),
  },
  'file download': {
    formerName: 'blob download',
    summary: 'Download a file.',
    args: [
      BLOB_KEY,
      parameter(
        '<out>',
        'The local file to write, or - for stdout. An existing file is replaced only once the download is complete.',
        { content: 'path' },
      ),
    ],
    failure: 'GetBlob failed',
    examples: { 'insic file download photos/1 copy.jpg': 'prints OK' },
    load: blobCommand('download'),
  },
  'file copy': {
    formerName: 'blob copy',
    summary: 'Copy a file without downloading it.',
    details: 'The copy has the same type and headers, except for those that you set.',
    args: [BLOB_KEY, TARGET],
    flags: [OVERWRITE, flag('--content-type <type>', 'The media type of the copy, such as audio/mp4.'), ...HEADERS],
    flagsAround: true,
    examples: {
      'insic file copy photos/1 photos/2': 'exits with 1 if photos/2 already exists',
      'insic file copy song song --overwrite --content-type audio/mp4': 'changes the type of song',
    },
    load: blobCommand('copy'),
  },
  'file move': {
    formerName: 'blob move',
    summary: 'Give a file another key.',
    args: [BLOB_KEY, TARGET],
    flags: [OVERWRITE],
    flagsAround: true,
    examples: { 'insic file move tmp/1 photos/1 --overwrite': 'replaces photos/1 in one step' },
    load: blobCommand('move'),
  },
  'file delete': {
    formerName: 'blob delete',
    summary: 'Delete a file.',
    args: [BLOB_KEY],
    examples: { 'insic file delete photos/1': 'exits with 1 if the key does not exist' },
    load: blobCommand('remove'),
  },
  'file delete-range': {
    formerName: 'blob delete-range',
    summary: 'Delete all files with a prefix.',
    details:
      'Asks for confirmation in a terminal. Scripts must pass --yes. If it fails, some files may already be gone.',
    args: [parameter('<prefix>', "The prefix of the keys. '*' deletes all files.")],
    flags: [
      flag('--yes', 'Do not ask for confirmation.'),
      flag('--all', "Confirm that all files are deleted. Required if the prefix is '*' and --yes is set."),
    ],
    isPatient: true,
    examples: {
      'insic file delete-range photos/': 'shows how many files match and asks',
      'insic file delete-range photos/ --yes': 'prints "Deleted 12 keys."',
    },
    load: blobCommand('deleteRange'),
  },
  'file iterate': {
    formerName: 'blob iterate',
    summary: 'List file keys in byte order, one per line.',
    details: 'Tabs, line breaks and backslashes in keys are escaped as \\t, \\n, \\r and \\\\.',
    args: [
      parameter('<prefix>', "The prefix of the keys. Use '*' for all keys."),
      parameter('[offset]', 'How many to skip (default 0).'),
      parameter('[limit]', 'Maximum number of keys (default: all).'),
    ],
    examples: { 'insic file iterate photos/': 'all of them' },
    load: blobCommand('iterate'),
  },
  'file entries': {
    formerName: 'blob entries',
    summary: 'List files in byte order, each with its size.',
    details: 'With -o json, prints one line per page, also with the types and times.',
    args: [parameter('<prefix>', "The prefix of the keys. Use '*' for all keys.")],
    examples: { 'insic file entries photos/': 'all of them' },
    load: blobCommand('entries'),
  },
  'file groups': {
    formerName: 'blob groups',
    summary: 'Show which files use the space.',
    args: [parameter('[prefix]', 'Only keys with this prefix.')],
    examples: { 'insic file groups': 'prints the groups of keys, largest first' },
    load: blobCommand('groups'),
  },
  'file watch': {
    formerName: 'blob watch',
    summary: 'Print uploads and deletions of files as they happen.',
    details:
      'Runs until you press Ctrl-C. Each line shows the revision, the operation (set or delete), the key, the size and the media type. It reconnects and reports missed changes like insic watch.',
    args: [parameter('<prefix>', "The prefix of the keys. Use '*' for all keys.")],
    flags: [
      flag('--since <revision>', 'Resume after this revision. By default, only new changes are printed.', {
        type: 'integer',
      }),
    ],
    examples: { 'insic file watch photos/': 'only new changes' },
    load: blobCommand('watch'),
  },
})
