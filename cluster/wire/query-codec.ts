import type { QueryMessage } from '../query/query-message.ts'
import type { FrameReader } from './frame-reader.ts'
import { QUERY_BODY_BYTES_MAX, QUESTION_SUBJECT_BYTES_MAX } from './resource-limits.ts'

/** The fields of a message after its kind. */
export function encodeQueryMessage(message: QueryMessage): unknown[] {
  const { id, body } = message
  return message.type === 'question' ? [id, message.subject, body] : [id, body]
}

export function decodeQueryMessage(type: QueryMessage['type'], frame: FrameReader): QueryMessage {
  const id = frame.uint()
  if (type === 'report') return { type, id, body: frame.string(QUERY_BODY_BYTES_MAX) }
  const subject = frame.string(QUESTION_SUBJECT_BYTES_MAX)
  return { type, id, subject, body: frame.string(QUERY_BODY_BYTES_MAX) }
}
