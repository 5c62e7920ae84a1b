// The commands with which a refusal says to change the cache databases of a tenant that has keys.
import path from 'node:path'

/** The words of each command, without the program. The files are in `directory`. */
export const recipeIn = (message: string, directory: string): string[][] =>
  (message.split('`')[1] ?? '')
    .split(' && ')
    .filter((command) => command.startsWith('insic '))
    .map((command) =>
      command
        .split(' ')
        .slice(1)
        .map((word) =>
          word.endsWith('.ndjson') ? path.join(directory, path.basename(word)) : word.replaceAll("'", ''),
        ),
    )
