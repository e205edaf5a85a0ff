import { suggestion } from '../../base/documents/suggestion.ts'
import { OptionError } from './option-values.ts'

/** What decides checks: the client of a sidecar, or a node in this process. Both have the same methods. */
export type ClientOrNode<Limiter> =
  | { readonly client: Limiter; readonly node?: undefined }
  | { readonly node: Limiter; readonly client?: undefined }

/** @throws OptionError unless exactly one of the two is set. `owner` names what the options belong to. */
export function limiterOf<Limiter extends object>(
  owner: string,
  source: { readonly client?: Limiter | undefined; readonly node?: Limiter | undefined },
): Limiter {
  const { client, node } = source
  if (client && node) throw new OptionError(`${owner}: set either "client" or "node", not both`)
  const limiter = client ?? node
  if (limiter) return limiter
  throw new OptionError(
    `${owner}: missing option "client" or "node": set a client from \`createClient\`, or a node from \`createNode\``,
  )
}

interface KnownRule {
  readonly name: string
  readonly limitsFromRequest?: object | undefined
}

/** The rules of a node, which its public type does not show. Undefined for a client. */
export function rulesOf(limiter: object): readonly KnownRule[] | undefined {
  return (limiter as { book?: { definitions: readonly KnownRule[] } }).book?.definitions
}

/** The options of a limit that name its rules. */
export interface RuleNames {
  readonly rule?: string | undefined
  readonly all?: readonly { readonly rule: string }[] | undefined
  readonly onFailure?: unknown
}

/** @throws OptionError if a node lacks a rule, unless `onFailure` says what happens until a reload adds it. */
export function assertRules(owner: string, limiter: object, options: RuleNames): void {
  const names = rulesOf(limiter)?.map(({ name }) => name)
  if (names === undefined || options.onFailure !== undefined) return
  for (const { rule } of options.all ?? [options]) {
    if (rule === undefined || names.includes(rule)) continue
    throw new OptionError(
      `${owner}: the node has no rule "${rule}" ${suggestion(rule, names)}. If a reload adds it, set "onFailure" for the time until then`,
    )
  }
}
