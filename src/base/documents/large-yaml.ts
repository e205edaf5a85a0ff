import {
  constructFromEvents,
  EVENT_ID,
  type Event,
  getScalarValue,
  parseEvents,
  SCALAR_STYLE,
  type ScalarEvent,
} from 'js-yaml'
import type { Path } from './diagnostic.ts'
import { createPlaces } from './text-places.ts'
import type { YamlDocument } from './yaml-value.ts'

/**
 * Reads large documents about six times as fast as `parseYaml`. Returns undefined for everything
 * that is an error there, because its messages are better.
 */
export function parseLargeYaml(text: string, depthMax: number): YamlDocument | undefined {
  let events: Event[]
  let value: unknown
  try {
    events = parseEvents(text, { maxDepth: depthMax })
    if (!events.every(isSupported) || events[1] === undefined) return undefined
    const documents = constructFromEvents(events, { source: text, maxAliases: 0 })
    if (documents.length !== 1) return undefined
    value = documents[0]
  } catch {
    return undefined
  }
  let index: Index | undefined
  const find = (path: Path, at: 'key' | 'value') => {
    index ??= createIndex(text, events)
    return { index, node: findNode(index.root, path, at) }
  }
  return {
    value,
    errors: [],
    locate(path, at) {
      const { index, node } = find(path, at)
      return index.placeAt(node.start)
    },
    textAt: (path, at) => find(path, at).node.text,
  }
}

function isSupported(event: Event): boolean {
  if (event.type === EVENT_ID.ALIAS) return false
  if (event.type === EVENT_ID.DOCUMENT) return event.directives.length === 0
  return event.type === EVENT_ID.POP || (event.tagStart < 0 && event.anchorStart < 0)
}

/** A value in the document. Only those whose positions are needed are visited. */
interface IndexNode {
  readonly start: number
  /** Of a scalar, without quotes. */
  readonly text?: string
  /** Of a sequence. For a mapping, keys and values alternate. */
  readonly children: IndexNode[]
  readonly isMapping: boolean
}

interface Index {
  readonly root: IndexNode
  readonly placeAt: ReturnType<typeof createPlaces>
}

function createIndex(text: string, events: readonly Event[]): Index {
  const document: IndexNode = { start: 0, children: [], isMapping: false }
  const open = [document]
  let end = 0
  for (const event of events) {
    if (event.type === EVENT_ID.POP) open.pop()
    if (event.type === EVENT_ID.SCALAR) {
      open.at(-1)?.children.push(scalarNode(text, event, end))
      end = Math.max(end, event.valueEnd)
    }
    if (event.type === EVENT_ID.MAPPING || event.type === EVENT_ID.SEQUENCE) {
      const isMapping = event.type === EVENT_ID.MAPPING
      const node = { start: event.start, children: [], isMapping }
      open.at(-1)?.children.push(node)
      open.push(node)
    }
  }
  return { root: document.children[0] ?? document, placeAt: createPlaces(text) }
}

/** `end`: that of the previous scalar. A value that is not written is behind the colon there. */
function scalarNode(text: string, event: ScalarEvent, end: number): IndexNode {
  const { style, valueStart } = event
  const isQuoted = style === SCALAR_STYLE.SINGLE_QUOTED || style === SCALAR_STYLE.DOUBLE_QUOTED
  const start = valueStart < 0 ? end + 1 : valueStart - (isQuoted ? 1 : 0)
  return { start, text: getScalarValue(text, event), children: [], isMapping: false }
}

/** Like `findNode` of `parseYaml`: if a step does not exist, returns the last one that does. */
function findNode(root: IndexNode, path: Path, at: 'key' | 'value'): IndexNode {
  let node = root
  let key: IndexNode | undefined
  for (const step of path) {
    const { children, isMapping } = node
    const position = isMapping ? findKey(children, step) : Number(step)
    const child = children[isMapping ? position + 1 : position]
    if (child === undefined || position < 0) return node
    key = isMapping ? children[position] : undefined
    node = child
  }
  return at === 'key' && key !== undefined ? key : node
}

/** YAML reads the name `1.10` as the number 1.1. */
function findKey(children: readonly IndexNode[], name: string): number {
  const isKey = (_: IndexNode, index: number) => index % 2 === 0
  const keys = children.filter(isKey).map(({ text = '' }) => text)
  const written = keys.indexOf(name)
  return 2 * (written >= 0 ? written : keys.findIndex((text) => String(Number(text)) === name))
}
