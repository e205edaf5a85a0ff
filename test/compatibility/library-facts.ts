import {
  type Checker,
  type Symbol as Name,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/sync'
import { alongPath, type Fact, inside, type Part, topPart } from './fact.ts'
import { compile } from './surface/compiler.ts'

const EXPORT = /^export (\S+) ([\w$]+): (\w+)(?: = (.+))?/
const FILE = `${import.meta.dirname}/library.d.ts`

/** The packages whose types occur in the lists. */
const PACKAGES = `
import type { Request as ExpressRequest, Response as ExpressResponse } from 'express'
import type { FastifyInstance, FastifyPluginCallback, FastifyReply, FastifyRequest } from 'fastify'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type ipaddr from 'ipaddr.js'
import type { Logger } from 'pino'`

/** The names that programs can import, in a list of the library. */
export function exportedNames(lines: readonly string[]): Set<string> {
  return new Set(lines.flatMap((line) => EXPORT.exec(line)?.[2] ?? []))
}

/**
 * Compiles a list of the library. Returns a fact for each member, parameter and alternative. Only the
 * type names in `known` occur. Other types are described where they are used, because their names can
 * change. The same applies to names of parameters.
 */
export function libraryFacts(lines: readonly string[], known: ReadonlySet<string>): Fact[] {
  return compile([FILE], { [FILE]: declarationsOf(lines) }, ({ program, checker }) => {
    const file = program.getSourceFile(FILE)
    const first = file && namesIn(checker.getSymbolAtLocation(file)).get('First')
    const second = namesIn(first).get('Second')
    const imported = lines.flatMap((line) => {
      const [, , name = '', , declared = name] = EXPORT.exec(line) ?? []
      return known.has(name) ? [[declared, name] as const] : []
    })
    const intersections = imported.flatMap(([declared, name]) => {
      const symbol = namesIn(first).get(declared)
      const isAlias = symbol !== undefined && symbol.flags & SymbolFlags.TypeAlias
      const type = isAlias ? checker.getDeclaredTypeOfSymbol(symbol) : undefined
      return type?.isIntersectionType() ? [[name, type.getTypes()] as const] : []
    })
    const factsOf = createDescriber(checker, new Map(imported), new Map(intersections))
    return lines.flatMap((line) => {
      const [, entry, name = '', kind, declared = name] = EXPORT.exec(line) ?? []
      if (entry === undefined) {
        const [, path] = /^(?:export|augment) (\S+)/.exec(line) ?? []
        return path === undefined ? [] : [{ text: line, parts: [topPart(path)] }]
      }
      const later = entry === 'weir/fastify' ? namesIn(second).get(declared) : undefined
      const symbol = later ?? namesIn(first).get(declared)
      if (symbol === undefined) throw new Error(`the list does not declare ${declared}`)
      // A class is a type and a value.
      const types = [
        symbol.flags & SymbolFlags.Type && checker.getDeclaredTypeOfSymbol(symbol),
        symbol.flags & SymbolFlags.Value && checker.getTypeOfSymbol(symbol),
      ]
      const facts = types.flatMap((type) => (type ? factsOf(type) : []))
      // Programs use interfaces and types in the same way.
      const word = kind === 'interface' ? 'type' : kind
      const owners = [topPart(entry), topPart(name)]
      return [
        { text: `${word} ${name} of ${entry}`, parts: [...owners, topPart(`${name} of ${entry}`)] },
        ...facts.map((fact) => factInside(owners, fact, known)),
      ]
    })
  })
}

/** `fact`: a path within an export, and what holds there, as in `.check(0).key: string`. */
function factInside(owners: readonly Part[], fact: string, known: ReadonlySet<string>): Fact {
  const [, path = '', type = ''] = /^([^ :]*)(?:: (.*))?/.exec(fact) ?? []
  const text = `${owners.at(-1)?.name}${fact}`
  const parts = alongPath(owners, path)
  if (type.startsWith('"')) return { text, parts: inside(parts, ': ', type.slice(1, -1)) }
  return known.has(type) ? { text, parts, type: topPart(type) } : { text, parts }
}

function namesIn(scope: Name | undefined): ReadonlyMap<string, Name> {
  return scope?.getExports() ?? new Map()
}

/**
 * Two files can declare the same name. The second declarations are in a scope of their own. They
 * belong to `weir/fastify`, or are used in the places below.
 */
function declarationsOf(lines: readonly string[]): string {
  const isTwice = (name: string) => lines.filter((line) => line.split(' ')[1] === name).length > 1
  const text = lines
    .slice(lines.indexOf('') + 1)
    .join('\n')
    .replace(/(?<=problem: )Problem|(?<=\) => |Promise<)KeyLimits/g, (name) =>
      isTwice(name) ? `Second.${name}` : name,
    )
  const first = new Map<string, string>()
  const second: string[] = []
  for (const declaration of text.split(/\n(?=[a-z])/)) {
    const [, name = ''] = /^(?:abstract )?\w+ ([\w$]+)/.exec(declaration) ?? []
    if (first.has(name)) second.push(declaration)
    else first.set(name, declaration)
  }
  const scopes = ['namespace First {', ...first.values(), 'namespace Second {', ...second, '}', '}']
  return `${PACKAGES}\nexport declare ${scopes.join('\n')}`
}

/**
 * Returns a function that lists the facts of a type. `imported`: the names of types in programs.
 * `intersections`: the parts of those that are intersections. `A & B & C` is also an `A & B`.
 */
function createDescriber(
  checker: Checker,
  imported: ReadonlyMap<string, string>,
  intersections: ReadonlyMap<string, readonly Type[]>,
) {
  /** By the id of the type. Inside itself, a type has no facts. */
  const described = new Map<number, readonly string[]>()
  const factsOf = (type: Type): readonly string[] => {
    if (!described.has(type.id)) {
      described.set(type.id, [])
      described.set(type.id, type.isObjectType() ? objectFacts(type) : otherFacts(type))
    }
    return described.get(type.id) ?? []
  }
  const factsAt = (place: string, type: Type | undefined): string[] => {
    if (type === undefined || type.isTypeParameter()) return []
    const name = imported.get((type.getAliasSymbol() ?? type.getSymbol())?.name ?? '')
    if (name !== undefined) return [`${place}: ${name}`]
    return [...factsOf(type), ...includedIn(type)].map((fact) => place + fact)
  }
  const includedIn = (type: Type): string[] => {
    const ids = new Set(type.isIntersectionType() ? type.getTypes().map(({ id }) => id) : [])
    return [...intersections].flatMap(([name, parts]) =>
      parts.every(({ id }) => ids.has(id)) ? [`: ${name}`] : [],
    )
  }
  const otherFacts = (type: Type): string[] => {
    const parts = type.isUnionType() || type.isIntersectionType() ? type.getTypes() : undefined
    return parts?.flatMap((part) => factsAt('', part)) ?? [`: ${checker.typeToString(type)}`]
  }
  const objectFacts = (type: Type): string[] => {
    const symbol = type.getSymbol()
    const isNamed = symbol !== undefined && !symbol.name.startsWith('__')
    if (checker.isTupleType(type) || (isNamed && symbol.declarations[0]?.path !== FILE)) {
      const values = type.isTypeReference() ? checker.getTypeArguments(type) : []
      const inside = values.flatMap((value, index) => factsAt(`<${index}>`, value))
      return [`: ${symbol?.name}`, ...inside]
    }
    const signatures = [SignatureKind.Call, SignatureKind.Construct].flatMap((kind) =>
      checker.getSignaturesOfType(type, kind),
    )
    return [
      ...checker.getPropertiesOfType(type).flatMap((property) => {
        const { name, flags } = property
        const said = flags & SymbolFlags.Optional ? 'can be left out' : 'is always there'
        const value = checker.getTypeOfSymbol(property)
        return [`.${name} ${said}`, ...factsAt(`.${name}`, value)]
      }),
      ...signatures.flatMap((signature) => [
        '()',
        ...checker
          .getTypeOfSymbol(signature.getParameters())
          .flatMap((value, index) => factsAt(`(${index})`, value)),
        ...factsAt('()', checker.getReturnTypeOfSignature(signature)),
      ]),
      ...checker.getIndexInfosOfType(type).flatMap(({ valueType }) => factsAt('[]', valueType)),
    ]
  }
  return factsOf
}
