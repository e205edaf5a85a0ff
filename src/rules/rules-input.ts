import type { OnPartition, Rate } from '../core/limiter/policy.ts'
import type { HeaderFamily, Mode } from './definition.ts'

// The rules that a program writes. Applications compile these types without TypeBox, so they repeat the
// schema in `validation/`. `test/rules/rules-input.test.ts` does not compile if the two differ.

/**
 * One of the `Words`. In a variable without a type, the compiler knows a word only as a `string`. `Text` is
 * then inferred as `string`, and the word is checked when the node starts. The intersection keeps the
 * `Words` for the editor.
 */
type Word<Words extends string, Text extends string> =
  Words | (Text extends `${infer _Literal}` ? never : Text & Record<never, never>)

type Algorithm = 'token-bucket' | 'leaky-bucket' | 'sliding-window' | 'fixed-window'

interface LimitFields<Text extends string> {
  /** Tokens per period, such as `100/s`, `5000/10s`, `7/m`, `30/h`, `100000/d` or `1000/month`. 0 blocks. */
  readonly rate?: string | Rate | undefined
  /** Tokens that can be taken at once. Default: the count of the rate. */
  readonly burst?: number | undefined
  /** How tokens are counted. Default: that in `defaults`, otherwise `token-bucket`. */
  readonly algorithm?: Word<Algorithm | 'calendar-window' | 'concurrency', Text> | undefined
  /** For fixed windows: whether they follow each other (the default), or start with the first admission. */
  readonly opens?: Word<'aligned' | 'first-hit', Text> | undefined
  /** For calendar windows, such as `Europe/Berlin`. Default: UTC. */
  readonly timezone?: string | undefined
  /** For `concurrency`: the permits that can be held at once. */
  readonly count?: number | undefined
  /** For `concurrency`: when a permit expires that is not returned, such as `30s`. */
  readonly expires?: string | undefined
}

interface RuleLimit<Text extends string> extends LimitFields<Text> {
  /** Each region has this limit and counts by itself. Default: all regions together. */
  readonly per?: Word<'region', Text> | undefined
}

type Limits<One, Text extends string> = readonly One[] | Word<'unlimited', Text>

interface Match {
  /** In upper case. */
  readonly method?: string | readonly string[] | undefined
  /** Such as `/v1/**`. `*` matches text within a segment, `**` any number of segments. */
  readonly path?: string | undefined
  /** Paths that the rule leaves out. */
  readonly except_path?: string | readonly string[] | undefined
  /** Such as `*.example.com`. */
  readonly host?: string | undefined
  /** Networks or addresses of clients, such as `10.0.0.0/8`. */
  readonly ip?: string | readonly string[] | undefined
  /** The domain of an Envoy descriptor. */
  readonly domain?: string | undefined
  /** Required values of descriptors. `*` matches any text. */
  readonly descriptor?: Readonly<Record<string, string>> | undefined
}

interface Adapt<Text extends string> {
  /** The least share of the limits that applies, such as `40%`. */
  readonly down_to: string
  /** When the service struggles. */
  readonly when: {
    /** More than 5 % of the requests take longer than this, such as `500ms`. */
    readonly latency_p95?: string | undefined
    /** More than this share of the requests fail, such as `5%`. */
    readonly errors?: string | undefined
  }
  /** `shadow` only shows what it would do. Default: `enforce`. */
  readonly mode?: Word<'enforce' | 'shadow', Text> | undefined
}

/** What a rule can take from `defaults`. */
interface Inherited<Text extends string> {
  /** `enforce` (the default) denies checks above the limit. `shadow` only counts. `off` does not count. */
  readonly mode?: Word<Mode, Text> | undefined
  /** What each side of a network split allows. `fair` (the default) suits APIs, and `share` suits logins. */
  readonly on_partition?: Word<OnPartition, Text> | undefined
  /** The header fields that describe the limit to clients. Default: the option `headers` of the node. */
  readonly headers?: Word<HeaderFamily, Text> | undefined
  /** Whether a path includes the spellings that routers serve alike. Default: true. */
  readonly loose_paths?: boolean | undefined
}

interface RuleFields<Name extends string, Text extends string> extends Inherited<Text> {
  /** The name of the rule in checks: lower-case letters, digits, `.`, `_` and `-`. */
  readonly name: Name
  /** A note for people. */
  readonly description?: string | undefined
  /** All limits must allow a check, which then takes tokens from each. */
  readonly limits?: Limits<RuleLimit<Text>, Text> | undefined
  /** What a key may get above its limits, so that nodes admit at once: `25%`, `11` or `1/node`. Default: 0. */
  readonly overshoot?: number | string | undefined
  /** The requests to which the rule applies, if a check does not name it. All conditions must hold. */
  readonly match?: Match | undefined
  /** Who is limited in such a request, such as `{header.x-api-key}` or `{ip}`. */
  readonly key?: string | undefined
  /** For a request without a value for the key: `deny` (the default), `skip`, or another template. */
  readonly on_missing_key?: string | readonly string[] | undefined
  /** What gives the name of a tier, instead of `limits`, such as `{descriptor.plan}`. */
  readonly tier?: string | undefined
  /** The tier of checks for which `tier` gives no defined one. */
  readonly tier_default?: string | undefined
  /** Whether a key keeps what it has used when its tier changes. Default: `together`, it does. */
  readonly tiers_count?: Word<'apart' | 'together', Text> | undefined
  /** The start of the subscription of a key, such as `{descriptor.since}`. Its quotas renew on that day. */
  readonly billing_day?: string | undefined
  /** Whether a check can contain the limits of its key. Default: false. */
  readonly limits_from_request?: boolean | undefined
  /** The tokens of checks that give no cost. Default: 1. */
  readonly cost?: number | undefined
  /** Lowers the limits while the service struggles, by the reports of applications. */
  readonly adapt?: Adapt<Text> | undefined
  /** The highest priority of its checks while a node is overloaded. Default: that of the check. */
  readonly priority?: Word<'low' | 'normal', Text> | undefined
  /** Whether the owner of a hot key lends tokens to other nodes. Default: only small leases. */
  readonly leases?: boolean | undefined
  /** `owner` (the default): one node decides a key for all regions. `lease`: each region decides by a share. */
  readonly regions?: Word<'owner' | 'lease', Text> | undefined
  /** Whether a denied check empties the limits that have denied it. Default: false. */
  readonly drain_on_deny?: boolean | undefined
  /** How long all checks of a key are denied after a denial, such as `5m`. Default: no block. */
  readonly block?: string | undefined
}

interface Override<Name extends string, Text extends string> {
  readonly rule: Word<NoInfer<Name>, Text>
  /** A key, a network, or a pattern in which `*` matches any characters. */
  readonly key: string
  readonly limits: Limits<LimitFields<Text>, Text>
  /** The start of the subscription, for a rule with `billing_day`, such as `2026-01-31`. */
  readonly billing_day?: string | undefined
  /** When the override ends, such as `2026-12-31T00:00:00Z`. Default: never. */
  readonly expires?: string | undefined
  /** A note for people. */
  readonly reason?: string | undefined
}

interface FileFields<Name extends string, Text extends string> {
  /** The version of the format, which is 1. */
  readonly version?: number | undefined
  /** For rules and limits that do not set these values. */
  readonly defaults?:
    | (Inherited<Text> & { readonly algorithm?: Word<Algorithm, Text> | undefined })
    | undefined
  /** Named limits, from which rules choose with `tier`. */
  readonly tiers?:
    | Readonly<Record<string, { readonly limits: Limits<LimitFields<Text>, Text> }>>
    | undefined
  readonly rules: readonly RuleFields<Name, Text>[]
  /** Different limits for some keys of a rule. */
  readonly overrides?: readonly Override<Name, Text>[] | undefined
}

/** The number of tokens that are allowed per period. */
export interface Limit extends LimitFields<never> {}

/** A named limit. Every key is counted separately. In a variable, `as const satisfies Rule[]` keeps the names. */
export interface Rule<Name extends string = string> extends RuleFields<Name, never> {}

/** All that a rules file can contain. In a variable, `as const satisfies Rules` keeps the names. */
export interface Rules<Name extends string = string> extends FileFields<Name, never> {}

/** The path or text of a rules file, a list of rules, or the content of a rules file. */
export type RulesInput<Name extends string = string, Text extends string = string> =
  string | readonly RuleFields<Name, Text>[] | FileFields<Name, Text>
