import type { Reader } from 'protons-runtime'
import type {
  ConfigShape,
  DescriptorShape,
  RateLimitShape,
} from '../../../rules/envoy/config-schema.ts'
import { RATE_LIMIT_UNITS } from '../protocol.ts'
import {
  BYTES,
  decode,
  readNested,
  readTextField,
  skipField,
  tagOf,
  VARINT,
} from '../server/codec/fields.ts'
import { readStruct } from '../server/codec/struct.ts'

const CONFIG = { name: tagOf(1, BYTES), domain: tagOf(2, BYTES), descriptors: tagOf(3, BYTES) }
const DESCRIPTOR = {
  key: tagOf(1, BYTES),
  value: tagOf(2, BYTES),
  rateLimit: tagOf(3, BYTES),
  descriptors: tagOf(4, BYTES),
  shadowMode: tagOf(5, VARINT),
  quotaMode: tagOf(7, VARINT),
  metadata: tagOf(8, BYTES),
}
const RATE_LIMIT = {
  unit: tagOf(1, VARINT),
  requestsPerUnit: tagOf(2, VARINT),
  unlimited: tagOf(3, VARINT),
  name: tagOf(4, BYTES),
  replaces: tagOf(5, BYTES),
}
const REPLACED_NAME = tagOf(1, BYTES)

const UNIT_NAMES = Object.entries(RATE_LIMIT_UNITS)

type Writable<Shape> = { -readonly [Name in keyof Shape]: Shape[Name] }

/**
 * Reads a `RateLimitConfig` as the value that a file with these limits has. Returns undefined if the
 * bytes are no such message.
 */
export function decodeConfig(bytes: Uint8Array): ConfigShape | undefined {
  return decode(bytes, readConfig)
}

function readConfig(reader: Reader, end: number): ConfigShape {
  let name = ''
  let domain = ''
  const descriptors: DescriptorShape[] = []
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === CONFIG.name) name = readTextField(reader)
    else if (tag === CONFIG.domain) domain = readTextField(reader)
    else if (tag === CONFIG.descriptors) descriptors.push(readNested(reader, readDescriptor))
    else skipField(reader, tag)
  }
  return { name, domain, descriptors }
}

function readDescriptor(reader: Reader, end: number): DescriptorShape {
  const descriptor: Writable<DescriptorShape> = { key: '' }
  const inner: DescriptorShape[] = []
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === DESCRIPTOR.key) descriptor.key = readTextField(reader)
    else if (tag === DESCRIPTOR.value) descriptor.value = readTextField(reader)
    else if (tag === DESCRIPTOR.rateLimit) descriptor.rate_limit = readNested(reader, readRateLimit)
    else if (tag === DESCRIPTOR.descriptors) inner.push(readNested(reader, readDescriptor))
    else if (tag === DESCRIPTOR.shadowMode) descriptor.shadow_mode = reader.bool()
    else if (tag === DESCRIPTOR.quotaMode) descriptor.quota_mode = reader.bool()
    else if (tag === DESCRIPTOR.metadata) descriptor.metadata = readNested(reader, readStruct)
    else skipField(reader, tag)
  }
  return inner.length === 0 ? descriptor : { ...descriptor, descriptors: inner }
}

/**
 * Protobuf does not distinguish 0 from a missing number, so a missing `requests_per_unit` is 0. An
 * unlimited limit is returned without unit and number, as in a file.
 */
function readRateLimit(reader: Reader, end: number): RateLimitShape {
  let unit = 0
  let requestsPerUnit = 0
  let unlimited = false
  let name = ''
  const replaces: { name: string }[] = []
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === RATE_LIMIT.unit) unit = reader.uint32()
    else if (tag === RATE_LIMIT.requestsPerUnit) requestsPerUnit = reader.uint32()
    else if (tag === RATE_LIMIT.unlimited) unlimited = reader.bool()
    else if (tag === RATE_LIMIT.name) name = readTextField(reader)
    else if (tag === RATE_LIMIT.replaces) replaces.push(readNested(reader, readReplaced))
    else skipField(reader, tag)
  }
  if (unlimited) return { name, replaces, unlimited }
  const [unitName = `${unit}`] = UNIT_NAMES.find(([, number]) => number === unit) ?? []
  return { name, replaces, unit: unitName, requests_per_unit: requestsPerUnit }
}

function readReplaced(reader: Reader, end: number): { name: string } {
  let name = ''
  while (reader.pos < end) {
    const tag = reader.uint32()
    if (tag === REPLACED_NAME) name = readTextField(reader)
    else skipField(reader, tag)
  }
  return { name }
}
