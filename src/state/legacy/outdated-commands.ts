// Reads the commands that were logged when the state had version 1.
import type { ByteReader } from '../../base/byte-codec.ts'
import { COMMAND_KINDS } from '../commands/command-kinds.ts'
import type { Command } from '../commands/commands.ts'
import { isOperation } from '../commands/operation-codec.ts'

/** Outdated commands had expiration times instead of TTLs, and created aliases without the fields after tokenDigest. */
export function readOutdated(
  reader: ByteReader,
  stateTimeMs: number,
  readCommand: (reader: ByteReader, typeCode: number, timeMs: number) => Command,
): Command {
  const typeCode = reader.uint8()
  const timeMs = reader.uint48()
  if (typeCode === COMMAND_KINDS['key.create'].code) {
    const alias = { tenantId: reader.uint32(), keyUuid: reader.text(), tokenDigest: reader.bytes16() }
    return { type: 'key.create', timeMs, ...alias, name: '', ttlMs: 0, grant: null }
  }
  return withTtl(readCommand(reader, typeCode, timeMs), Math.max(timeMs, stateTimeMs))
}

/** Replaces the expiration times in `command` with TTLs that start at `timeMs`. */
function withTtl<Of extends Command>(command: Of, timeMs: number): Of {
  const changed = <Part extends Command>(part: Part): Part => withTtl(part, timeMs)
  if ('command' in command) return { ...command, command: changed(command.command) }
  if (command.type === 'batch') return { ...command, commands: command.commands.map(changed) }
  if (command.type === 'txn') return { ...command, then: command.then.map(changed), else: command.else.map(changed) }
  if (!isOperation(command) || !('ttlMs' in command) || command.ttlMs === 0) return command
  return { ...command, ttlMs: Math.max(1, command.ttlMs - timeMs) }
}
