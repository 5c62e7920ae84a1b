// Topics that can be any bytes. Text without NUL is the topic as it is. Otherwise, each word that is not such text is stored as NUL followed
// by one character for each byte. The dots stay, so patterns and restrictions match the words as in any other topic.
import { isUtf8 } from 'node:buffer'

const MARK = '\0'
/** In a word that is not text, * and > are just bytes. They are stored as characters that no byte has. */
const [STAR, GREATER] = ['\u012a', '\u013e']

const isText = (bytes: Buffer): boolean => !bytes.includes(0) && isUtf8(bytes)

/** Ends the topic of a sharded channel. No name becomes this word, because it is text. */
const SHARD = `.${MARK}shard`

export const sharded = (topic: string): string => topic + SHARD
export const isSharded = (topic: string): boolean => topic.endsWith(SHARD)
export const unsharded = (topic: string): string => (isSharded(topic) ? topic.slice(0, -SHARD.length) : topic)

/** Whether the topic needs an encoding in JSON. */
export const isBinaryTopic = (topic: string): boolean => topic.includes(MARK)

export function topicOfBytes(bytes: Buffer): string {
  if (isText(bytes)) return bytes.toString()
  const storedOf = (word: string): string => {
    const wordBytes = Buffer.from(word, 'latin1')
    return isText(wordBytes) ? wordBytes.toString() : MARK + word.replaceAll('*', STAR).replaceAll('>', GREATER)
  }
  return bytes.toString('latin1').split('.').map(storedOf).join('.')
}

/** One character for each byte. */
export function latin1OfTopic(topic: string): string {
  if (!isBinaryTopic(topic) && Buffer.byteLength(topic) === topic.length) return topic
  const latin1Of = (word: string): string =>
    word.startsWith(MARK)
      ? word.slice(MARK.length).replaceAll(STAR, '*').replaceAll(GREATER, '>')
      : Buffer.from(word).toString('latin1')
  return unsharded(topic).split('.').map(latin1Of).join('.')
}

export const bytesOfTopic = (topic: string): Buffer => Buffer.from(latin1OfTopic(topic), 'latin1')
