import { FRAME_CONTENT_BYTES_MAX, UINT31_MAX } from './frame.ts'
import { ProtocolError } from './protocol-error.ts'

/** The settings that Weir sends or reads (RFC 9113, section 6.5.2). */
export const SETTINGS = {
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
} as const

const SETTING_BYTES = 6
const FRAME_SIZE_LIMIT = 2 ** 24

export function encodeSettings(settings: Readonly<Record<number, number>>): Buffer {
  const entries = Object.entries(settings)
  const bytes = Buffer.alloc(SETTING_BYTES * entries.length)
  for (const [index, [id, value]] of entries.entries()) {
    bytes.writeUInt16BE(Number(id), SETTING_BYTES * index)
    bytes.writeUInt32BE(value, SETTING_BYTES * index + 2)
  }
  return bytes
}

/** Returns the window of new streams, the only setting of a client that changes how Weir answers. */
export function readInitialWindow(settings: Buffer): number | undefined {
  if (settings.length % SETTING_BYTES !== 0) throw new ProtocolError('FRAME_SIZE_ERROR')
  let initialWindow: number | undefined
  for (let at = 0; at < settings.length; at += SETTING_BYTES) {
    const value = settings.readUInt32BE(at + 2)
    switch (settings.readUInt16BE(at)) {
      case SETTINGS.ENABLE_PUSH:
        if (value > 1) throw new ProtocolError('PROTOCOL_ERROR')
        break
      case SETTINGS.INITIAL_WINDOW_SIZE:
        if (value > UINT31_MAX) throw new ProtocolError('FLOW_CONTROL_ERROR')
        initialWindow = value
        break
      case SETTINGS.MAX_FRAME_SIZE:
        if (value < FRAME_CONTENT_BYTES_MAX || value >= FRAME_SIZE_LIMIT)
          throw new ProtocolError('PROTOCOL_ERROR')
        break
      default:
      // Other settings concern what Weir does not use.
    }
  }
  return initialWindow
}
