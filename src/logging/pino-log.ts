// Implements the log interface with pino. Writes JSON lines, or colored text for a terminal.
import { existsSync } from 'node:fs'
import { pino } from 'pino'
import type { DestinationStream, Logger } from 'pino'
import type { AdjustableLog, Log, LogFields, LogLevel } from '../base/log.ts'
import { stderrLines } from './line-output.ts'
import { createRedactor } from './redact.ts'
import type { Redactor } from './redact.ts'

export interface LogOptions {
  readonly level: LogLevel
  readonly format: 'json' | 'pretty'
  readonly color: boolean
  /** Values that must never be logged. */
  readonly secrets: readonly string[]
  /** Where to write the log. Default: stderr. */
  readonly destination?: DestinationStream
  /** The file for the lines that stderr has not accepted when the process exits. Default: none. */
  readonly unreadPath?: string
  /** For warnings about the log itself, because several nodes can share one output. */
  readonly nodeId?: string | undefined
}

const SEVERITY: Readonly<Record<LogLevel, number>> = { debug: 20, info: 30, warn: 40, error: 50 }

export async function createLog(options: LogOptions): Promise<AdjustableLog> {
  const destination = options.destination ?? stderrLines
  const sink = options.format === 'pretty' ? await prettySink(destination, options.color) : destination
  const logger = pino(
    {
      level: 'debug',
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    sink,
  )
  const control = {
    level: options.level,
    setLevel(level: LogLevel) {
      control.level = level
    },
  }
  const log = Object.assign(control, logOf(logger, control, createRedactor(options.secrets)))
  if (destination === stderrLines) {
    const { nodeId: node, unreadPath: file } = options
    stderrLines.unreadPath = file
    stderrLines.onRecovered = (droppedCount) =>
      log.warn({ node, droppedCount }, 'dropped log lines that stderr did not accept')
    if (file !== undefined && existsSync(file))
      log.warn({ node, file }, 'an earlier process saved its last log lines in a file. Read it, then delete it')
  }
  return log
}

async function prettySink(destination: DestinationStream, colorize: boolean): Promise<DestinationStream> {
  const { prettyFactory } = await import('pino-pretty')
  const format = prettyFactory({ colorize, translateTime: 'SYS:HH:MM:ss.l', singleLine: true })
  return {
    write(line) {
      destination.write(format(line))
    },
  }
}

/** `control` is shared with child loggers. pino's own level is not. */
function logOf(logger: Logger, control: { readonly level: LogLevel }, redactor: Redactor): Log {
  const writer = (level: LogLevel) => (fields: LogFields, message: string) => {
    if (SEVERITY[level] >= SEVERITY[control.level]) logger[level](redactor.fields(fields), redactor.text(message))
  }
  return {
    debug: writer('debug'),
    info: writer('info'),
    warn: writer('warn'),
    error: writer('error'),
    child: (fields, level) => logOf(logger.child(redactor.fields(fields)), level ? { level } : control, redactor),
  }
}
