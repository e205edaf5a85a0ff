import { firstCovering } from '../matching/pattern-index.ts'
import { literalText } from '../matching/wildcard.ts'
import type { DescriptorLevel, DescriptorNode } from './descriptor-tree.ts'

/** What happens to some descriptors with the same keys. */
export interface DescriptorOutcome {
  /** One for each key. A `*` stands for any text. */
  readonly patterns: readonly string[]
  /** By level, whether all values that match the pattern share their limit. */
  readonly shared: readonly boolean[]
  /** Undefined if no limit applies. */
  readonly node: DescriptorNode | undefined
}

const ANY = '*'

/** All sequences of keys at whose end there is a limit. */
export function listKeyPaths(level: DescriptorLevel): string[][] {
  const paths = new Map<string, string[]>()
  const visit = ({ keys, keyWildcards }: DescriptorLevel, before: readonly string[]) => {
    const add = (key: string, node: DescriptorNode) => {
      const path = [...before, key]
      if (node.limit?.counted !== undefined) paths.set(JSON.stringify(path), path)
      if (node.next !== undefined) visit(node.next, path)
    }
    for (const [key, { exact, wildcards, others }] of keys) {
      for (const node of exact.values()) add(key, node)
      for (const { node } of wildcards) add(key, node)
      if (others !== undefined) add(key, others)
    }
    // Those with a value are also among the keys.
    for (const { pattern, value, node } of keyWildcards) {
      if (value === undefined) add(pattern.text, node)
    }
  }
  visit(level, [])
  return [...paths.values()]
}

/**
 * The outcomes for descriptors with these keys. The first that matches applies. The last matches
 * all.
 */
export function listOutcomes(level: DescriptorLevel, keys: readonly string[]): DescriptorOutcome[] {
  const [key = '', ...rest] = keys
  return alternatives(level, key).flatMap(([pattern, node]): DescriptorOutcome[] => {
    const isShared = node?.sharedValue !== undefined
    const one = { patterns: [pattern], shared: [isShared] }
    if (rest.length === 0) return [{ ...one, node }]
    if (node?.next === undefined || !hasKey(node.next, rest[0] ?? '')) {
      const patterns = [pattern, ...rest.map(() => ANY)]
      return [{ patterns, shared: patterns.map(() => false), node: undefined }]
    }
    return listOutcomes(node.next, rest).map((inner) => ({
      patterns: [pattern, ...inner.patterns],
      shared: [isShared, ...inner.shared],
      node: inner.node,
    }))
  })
}

function hasKey({ keys, keyWildcards }: DescriptorLevel, key: string): boolean {
  return keys.has(key) || keyWildcards.some(({ pattern }) => pattern.text === key)
}

type Alternative = readonly [pattern: string, node: DescriptorNode | undefined]

function alternatives({ keys, keyWildcards }: DescriptorLevel, key: string): Alternative[] {
  const values = keys.get(key)
  if (values === undefined) {
    return [[ANY, keyWildcards.find(({ pattern }) => pattern.text === key)?.node]]
  }
  const { exact, wildcards, others } = values
  const covering = firstCovering(wildcards.map(({ pattern }) => pattern.text))
  const reachable = wildcards.filter((_, index) => covering[index] === undefined)
  const fromWildcards = reachable.map(({ pattern, node }): Alternative => [pattern.text, node])
  const isComplete = reachable.some(({ pattern }) => literalText(pattern.text) === '')
  return [...exact, ...fromWildcards, ...(isComplete ? [] : [[ANY, others] as const])]
}

export function isWildcard(pattern: string): boolean {
  return pattern.includes(ANY)
}
