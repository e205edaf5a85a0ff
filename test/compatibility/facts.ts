import { goFacts, pythonFacts } from './client-facts.ts'
import { exportedNames, libraryFacts } from './library-facts.ts'

/** The facts of a list that users depend on. Some have a size, which can grow but not shrink. */
type Facts = ReadonlyMap<string, number>

/** Patterns that now accept more: rates can be 0, and an overshoot can be for each node. */
function withWiderPatterns(lines: readonly string[]): string[] {
  return lines.map((line) =>
    line
      .replace('"^([1-9][0-9]*)/', '"^(0|[1-9][0-9]*)/')
      .replace(/(\.overshoot: .*"\^)(.*%)(\$")/, '$1($2|[0-9]{1,9} ?/ ?node)$3'),
  )
}

/** The default of `leases` is neither value since automatic leases exist. */
function withoutLeasesDefault(lines: readonly string[]): string[] {
  return lines.map((line) => line.replace('leases: boolean default=false', 'leases: boolean'))
}

/** What a user sends no longer has this maximum or minimum. */
function isRemovedLimit(fact: string): boolean {
  return / (?:max|min)\w+$/.test(fact) && !fact.includes('-> ')
}

/** Returns the released facts that the current list lacks. Ignores descriptions and additions. */
export function missingFacts(
  name: string,
  released: readonly string[],
  current: readonly string[],
): string[] {
  const known = exportedNames(released)
  const read = (lines: readonly string[]): Facts => {
    if (name === 'library') return sizeless(libraryFacts(lines, known))
    if (name === 'http' || name === 'rules') return schemaFacts(lines)
    return sizeless((FACTS[name] ?? wholeLines)(lines))
  }
  const now = read(current)
  const kept = ([fact, size]: [string, number]) => {
    const present = now.get(fact)
    return present === undefined ? isRemovedLimit(fact) : present >= size
  }
  const before = read(withoutLeasesDefault(withWiderPatterns(released)))
  return [...before].filter((entry) => !kept(entry)).map(([fact]) => fact)
}

const FACTS: Readonly<Record<string, (lines: readonly string[]) => readonly string[]>> = {
  cli: (lines) => lines.flatMap(commandFacts),
  // The lists of older releases begin with the page of each code.
  codes: (lines) => lines.flatMap((line) => line.match(/`.*/)?.[0] ?? []),
  go: goFacts,
  'log-events': (lines) => lines.flatMap(eventFacts),
  metrics: metricFacts,
  options: (lines) => lines.flatMap(optionFacts),
  python: pythonFacts,
}

const wholeLines = (lines: readonly string[]) => lines

function sizeless(facts: readonly string[]): Facts {
  return new Map(facts.map((fact) => [fact, 0]))
}

function commandFacts(line: string): string[] {
  if (line.startsWith('exit ')) return [line]
  // The name of an argument is only a description.
  const [text = '', said = ''] = line.replace(/<[^>]*>/g, '<>').split(' :: ')
  const [, command, usage] = /^(weir.*?) usage (.*)$/.exec(text) ?? []
  if (command !== undefined) return [[command, ...(usage?.match(/<>/g) ?? [])].join(' ')]
  const [, study, rest = ''] = /^weir sim {3}(\w+)(.*?)(?: {2}|$)/.exec(text) ?? []
  if (study !== undefined) return [['weir sim', study, ...(rest.match(/<>/g) ?? [])].join(' ')]
  const [, owner, flags] = /^(weir.*?) option (.*)$/.exec(text) ?? []
  if (flags === undefined) return []
  const option = `${owner} ${flags}`
  const [, choices = ''] = /\(choices: ((?:"[^"]*"(?:, )?)+)/.exec(said) ?? []
  const [, fallback] = /\bdefault: ("[^"]*"|\S+)\)$/.exec(said) ?? []
  return [
    option,
    ...(choices.match(/"[^"]*"/g) ?? []).map((choice) => `${option} ${choice}`),
    ...(fallback === undefined ? [] : [`${option} is ${fallback} by default`]),
  ]
}

/** A default that contains spaces is only a description. */
function optionFacts(line: string): string[] {
  const [names = '', fallback = ' '] = line.split(' = ')
  return fallback.includes(' ') ? [names] : [names, line]
}

/** Their values say what a node runs, so they differ in each release. */
const VERSION_LABELS = ['protocol', 'release']

function metricFacts(lines: readonly string[]): string[] {
  let metric = ''
  return lines.flatMap((line) => {
    const [, label, values = ''] = /^ {2}\{(\w+)\} (.*)$/.exec(line) ?? []
    if (label !== undefined) {
      if (VERSION_LABELS.includes(label)) return [`${metric} {${label}}`]
      return values.split(' ').map((value) => `${metric} {${label}="${value}"}`)
    }
    metric = line
    return [line]
  })
}

/** Release 0.1.0 spreads these objects into log lines. Their names are not fields. */
const SPREAD = ['announcement', 'event.result', 'told']

function eventFacts(line: string): string[] {
  const [event, level, ...fields] = line.split(' ')
  const named = fields.filter((field) => !SPREAD.includes(field))
  return [
    `${event}`,
    ...(level === 'level?' ? [] : [`${event} at ${level}`]),
    ...named.map((field) => `${event} with ${field}`),
  ]
}

/** Reads schemas and their routes. What a client could leave out before, it can still leave out. */
function schemaFacts(lines: readonly string[]): Facts {
  const facts = new Map<string, number>()
  let routes = ['']
  for (const line of lines) {
    const [, methods = '', route] = /^([A-Z,]+) (\/.*)$/.exec(line) ?? []
    if (route !== undefined) routes = methods.split(',').map((method) => `${method} ${route} `)
    else if (!line.startsWith(' ')) routes = ['']
    const said = route === undefined ? placeFacts(line.trim()) : [['exists', 0] as const]
    for (const start of routes) for (const [fact, size] of said) facts.set(start + fact, size)
  }
  return facts
}

/** Strings and lists can contain spaces. */
const WORD = /(?:"(?:[^"\\]|\\.)*"|\[[^\]]*\]|\S)+/g

function placeFacts(line: string): (readonly [string, number])[] {
  const [, place = '', required = '', said = ''] = /^((?:-> )?\S+?)(!?): (.*)$/.exec(line) ?? []
  if (place === '') {
    const [status = '', headers = ''] = line.split(' headers ')
    const facts = (headers.match(/\S+/g) ?? []).map((header) => `${status} with ${header}`)
    return [status, ...facts].map((fact) => [fact, 0])
  }
  const isAnswer = place.startsWith('-> ') || place.startsWith('#Problem')
  const facts: [string, number][] = [[place, 0]]
  if (isAnswer === (required === '!')) {
    facts.push([`${place} ${isAnswer ? 'is always there' : 'can be left out'}`, 0])
  }
  for (const word of said.match(WORD) ?? []) {
    const [, keyword = '', value = ''] = /^(\w+)=(.*)$/s.exec(word) ?? []
    if (keyword.startsWith('max')) facts.push([`${place} ${keyword}`, Number(value)])
    else if (keyword.startsWith('min')) facts.push([`${place} ${keyword}`, -Number(value)])
    else if (keyword === 'enum') {
      for (const one of JSON.parse(value)) facts.push([`${place} "${one}"`, 0])
    } else if (keyword !== '') facts.push([`${place} ${word}`, 0])
    else for (const fact of typeFacts(word.split('|'), isAnswer)) facts.push([place + fact, 0])
  }
  return facts
}

const JSON_TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']

/** A request can get a further type. An answer cannot, because programs do not expect it. */
function typeFacts(types: readonly string[], isAnswer: boolean): string[] {
  const absent = isAnswer ? JSON_TYPES.filter((type) => !types.includes(type)) : []
  return [...types.map((type) => `: ${type}`), ...absent.map((type) => ` is never ${type}`)]
}
