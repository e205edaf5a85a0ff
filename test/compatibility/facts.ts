import { goFacts, pythonFacts } from './client-facts.ts'
import { alongPath, type Fact, inside, type Part, topPart } from './fact.ts'
import { exportedNames, libraryFacts } from './library-facts.ts'

/** A part of a released surface that is gone, or on which programs can no longer depend as before. */
export interface Change {
  readonly name: string
  readonly isRemoved: boolean
  /** Those that no longer hold. */
  readonly facts: readonly string[]
}

/**
 * Compares two lists of a surface, and ignores descriptions and additions. A lost fact belongs to the outermost
 * part that is gone, or else to the part that it is about. So the name of an owner that still exists covers
 * nothing inside it.
 */
export function changesOf(
  list: string,
  released: readonly string[],
  current: readonly string[],
): Change[] {
  const read = READERS[list]
  if (read === undefined) throw new Error(`the list ${list} needs a reader in facts.ts`)
  const now = read(current, released)
  const sizes = new Map(now.map(({ text, size = 0 }) => [text, size]))
  const present = new Set(now.flatMap(({ parts }) => parts.map(({ id }) => id)))
  const spellingsOf = createSpeller(now)
  const changes = new Map<string, Change & { readonly facts: string[] }>()
  for (const { text, parts, type, size = 0 } of read(released, released)) {
    const [sizeNow] = spellingsOf(text).flatMap((one) => sizes.get(one) ?? [])
    if (sizeNow === undefined ? isRemovedLimit(text) : sizeNow >= size) continue
    const gone = [...parts, ...(type ? [type] : [])].find(({ id }) =>
      spellingsOf(id).every((one) => !present.has(one)),
    )
    const { name } = gone ?? (parts.at(-1) as Part)
    const change = changes.get(name) ?? { name, isRemoved: gone !== undefined, facts: [] }
    change.facts.push(text)
    changes.set(name, change)
  }
  return [...changes.values()]
}

/**
 * A part may now have an exported type, whose facts stand under its own name. If `open()` returns a `Client`,
 * the result says that `open().check` can also be spelled `Client.check`.
 */
function createSpeller(facts: readonly Fact[]): (text: string) => string[] {
  const typesAt = new Map<string, string[]>()
  for (const { text, type } of facts) {
    if (type === undefined) continue
    const place = text.slice(0, text.indexOf(':'))
    typesAt.set(place, [...(typesAt.get(place) ?? []), type.id])
  }
  return (text) => {
    // The loop also visits what it adds.
    const spellings = new Set([text])
    for (const one of spellings) {
      for (const { index } of one.matchAll(/[.([<:]/g)) {
        for (const type of typesAt.get(one.slice(0, index)) ?? [])
          spellings.add(type + one.slice(index))
      }
    }
    return [...spellings]
  }
}

/** What a user sends no longer has this maximum or minimum. */
function isRemovedLimit(fact: string): boolean {
  return / (?:max|min)\w+$/.test(fact) && !fact.includes('-> ')
}

type Reader = (lines: readonly string[], released: readonly string[]) => readonly Fact[]

const READERS: Readonly<Record<string, Reader>> = {
  cli: (lines) => lines.flatMap(commandFacts),
  codes: (lines) => lines.map((text) => ({ text, parts: [topPart(text.split('`')[1] ?? text)] })),
  go: goFacts,
  http: schemaFacts,
  library: (lines, released) => libraryFacts(lines, exportedNames(released)),
  'log-events': (lines) => lines.flatMap(eventFacts),
  metrics: metricFacts,
  options: (lines) => lines.flatMap(optionFacts),
  python: pythonFacts,
  rules: schemaFacts,
}

function commandFacts(line: string): Fact[] {
  const [exit] = /^exit \d+/.exec(line) ?? []
  if (exit !== undefined) return [{ text: line, parts: [topPart(exit)] }]
  // The name of an argument is only a description.
  const [text = '', said = ''] = line.replace(/<[^>]*>/g, '<>').split(' :: ')
  const withArguments = (name: string, usage = '') => [
    { text: [name, ...(usage.match(/<>/g) ?? [])].join(' '), parts: [topPart(name)] },
  ]
  const [, command, usage] = /^(weir.*?) usage (.*)$/.exec(text) ?? []
  if (command !== undefined) return withArguments(command, usage)
  const [, study, rest] = /^weir sim {3}(\w+)(.*?)(?: {2}|$)/.exec(text) ?? []
  if (study !== undefined) return withArguments(`weir sim ${study}`, rest)
  const [, owner = '', flags] = /^(weir.*?) option (.*)$/.exec(text) ?? []
  if (flags === undefined) return []
  const option = `${owner} ${flags}`
  const parts = inside([topPart(owner)], ' ', /--[\w-]+/.exec(flags)?.[0] ?? flags)
  const [, choices = ''] = /\(choices: ((?:"[^"]*"(?:, )?)+)/.exec(said) ?? []
  const [, fallback] = /\bdefault: ("[^"]*"|\S+)\)$/.exec(said) ?? []
  return [
    { text: option, parts },
    ...Array.from(choices.matchAll(/"([^"]*)"/g), ([, choice = '']) => {
      return { text: `${option} ${choice}`, parts: inside(parts, ' ', choice) }
    }),
    ...(fallback === undefined ? [] : [{ text: `${option} is ${fallback} by default`, parts }]),
  ]
}

/** A default that contains spaces is only a description. */
function optionFacts(line: string): Fact[] {
  const [names = '', fallback = ' '] = line.split(' = ')
  const parts = [topPart(names.replace(/ .*/, ''))]
  return (fallback.includes(' ') ? [names] : [names, line]).map((text) => ({ text, parts }))
}

/** Their values say what a node runs, so they differ in each release. */
const VERSION_LABELS = ['protocol', 'release']

function metricFacts(lines: readonly string[]): Fact[] {
  let metric = ''
  return lines.flatMap((line) => {
    const [, label, values = ''] = /^ {2}\{(\w+)\} (.*)$/.exec(line) ?? []
    if (label === undefined) metric = line.replace(/ .*/, '')
    if (label === undefined) return [{ text: line, parts: [topPart(metric)] }]
    const parts = inside([topPart(metric)], ' ', label)
    if (VERSION_LABELS.includes(label)) return [{ text: `${metric} {${label}}`, parts }]
    return values.split(' ').map((value) => {
      return { text: `${metric} {${label}="${value}"}`, parts: inside(parts, ': ', value) }
    })
  })
}

/** The code spreads these objects into log lines. Their names are not fields. */
const SPREAD = ['announcement', 'event.result', 'told']

function eventFacts(line: string): Fact[] {
  const [event = '', level, ...fields] = line.split(' ')
  const parts = [topPart(event)]
  return [
    { text: event, parts },
    ...(level === 'level?' ? [] : [{ text: `${event} at ${level}`, parts }]),
    ...fields
      .filter((field) => !SPREAD.includes(field))
      .map((field) => ({ text: `${event} with ${field}`, parts: inside(parts, '.', field) })),
  ]
}

/** Reads schemas and their routes. What a client could leave out before, it can still leave out. */
function schemaFacts(lines: readonly string[]): Fact[] {
  let routes: readonly string[] = []
  return lines.flatMap((line) => {
    const [, methods = '', path] = /^([A-Z,]+) (\/.*)$/.exec(line) ?? []
    if (path !== undefined) {
      routes = methods.split(',').map((method) => `${method} ${path}`)
      return routes.map((route) => ({ text: route, parts: routeParts(route) }))
    }
    if (!line.startsWith(' ')) return placeFacts(line)
    return routes.flatMap((route) => placeFacts(line.trim(), route))
  })
}

/** The path covers all its methods. */
function routeParts(route: string): Part[] {
  return [topPart(route.replace(/^\S+ /, '')), topPart(route.replace(/^HEAD /, 'GET '))]
}

/** `place`: as in `rules.defaults.mode`, or in a route `body.cost` or `-> 200.used`. */
function partsOf(place: string, route: string | undefined): readonly Part[] {
  const [, first = '', path = ''] = /^(?:-> |#)?([\w-]*)(.*)$/.exec(place) ?? []
  if (route === undefined) return alongPath([topPart(first)], path)
  const owners = routeParts(route)
  return alongPath([...owners, topPart(`${owners.at(-1)?.name} ${first}`)], path)
}

/** Strings and lists can contain spaces. */
const WORD = /(?:"(?:[^"\\]|\\.)*"|\[[^\]]*\]|\S)+/g

function placeFacts(line: string, route?: string): Fact[] {
  const prefix = route === undefined ? '' : `${route} `
  const [, place = '', required = '', said = ''] = /^((?:-> )?\S+?)(!?): (.*)$/.exec(line) ?? []
  if (place === '') {
    const [status = '', headers = ''] = line.split(' headers ')
    const parts = partsOf(status, route)
    return [
      { text: prefix + status, parts },
      ...(headers.match(/\S+/g) ?? []).map((header) => {
        return { text: `${prefix}${status} with ${header}`, parts: inside(parts, ' ', header) }
      }),
    ]
  }
  const parts = partsOf(place, route)
  const fact = (text: string, size = 0): Fact => ({ text: prefix + place + text, parts, size })
  const isAnswer = place.startsWith('-> ') || place.startsWith('#Problem')
  const facts = [fact('')]
  if (isAnswer === (required === '!'))
    facts.push(fact(isAnswer ? ' is always there' : ' can be left out'))
  for (const word of said.match(WORD) ?? []) {
    const [, keyword = '', value = ''] = /^(\w+)=(.*)$/s.exec(word) ?? []
    if (keyword.startsWith('max')) facts.push(fact(` ${keyword}`, Number(value)))
    else if (keyword.startsWith('min')) facts.push(fact(` ${keyword}`, -Number(value)))
    else if (keyword === 'enum') {
      for (const one of JSON.parse(value))
        facts.push({ ...fact(` "${one}"`), parts: inside(parts, ': ', `${one}`) })
    } else if (keyword !== '') facts.push(fact(` ${word}`))
    else for (const text of typeFacts(word.split('|'), isAnswer)) facts.push(fact(text))
  }
  return facts
}

const JSON_TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

/** A request can get a further type. An answer cannot, because programs do not expect it. */
function typeFacts(types: readonly string[], isAnswer: boolean): string[] {
  const absent = isAnswer ? JSON_TYPES.filter((type) => !types.includes(type)) : []
  return [...types.map((type) => `: ${type}`), ...absent.map((type) => ` is never ${type}`)]
}
