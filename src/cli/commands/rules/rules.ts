import { statSync } from 'node:fs'
import { type PrintableError, renderError } from '../../../base/documents/diagnostic.ts'
import type { YamlDocument } from '../../../base/documents/yaml-document.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import { alignColumns } from '../../../base/terminal/table.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { DEFAULT_ON_PARTITION } from '../../../core/limiter/policy.ts'
import { configOptions, readEnvoySettings } from '../../../protocols/envoy/settings.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import { countEffects } from '../../../rules/count-effects.ts'
import {
  isTiered,
  type LimitSet,
  overshootOf,
  type RuleDefinition,
} from '../../../rules/definition.ts'
import { addEnvoyRules, NO_RULES } from '../../../rules/envoy/envoy-rules.ts'
import { loadDocument, loadRules } from '../../../rules/loading/load.ts'
import { RulesError } from '../../../rules/loading/rules-error.ts'
import type { WarningListener } from '../../../rules/loading/warning-listener.ts'
import { renderLimit, renderLimits } from '../../../rules/render-limit.ts'
import { differences } from '../../../rules/rules-diff.ts'
import { editorSchema } from '../../../rules/validation/schema.ts'
import { renderOvershoot } from '../../../rules/values/overshoot.ts'
import { printTable } from '../../print-list.ts'
import { loadInput } from './check-input.ts'

/**
 * Loads the rules of a file, or the limits for Envoy in a file or folder. Throws a `CommandError` with
 * every error and its place. `document`: the content of a file that was read already.
 */
export async function loadRulesOrFail(
  file: string,
  listener?: WarningListener,
  document?: YamlDocument,
): Promise<RuleBook> {
  try {
    const isFolder = statSync(file, { throwIfNoEntry: false })?.isDirectory() === true
    const rules = isFolder ? undefined : await loadRulesIn(file, listener, document)
    if (rules !== undefined) return rules
    const options = configOptions(readEnvoySettings(process.env))
    return await addEnvoyRules(NO_RULES, { path: file, ...options }, listener)
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    throw new CommandError(['the rules are not valid', ...error.message.split('\n')], {
      cause: error,
      exit: 'configuration',
    })
  }
}

/** Returns undefined if the file has limits for Envoy. */
async function loadRulesIn(
  file: string,
  listener?: WarningListener,
  document?: YamlDocument,
): Promise<RuleBook | undefined> {
  try {
    return document ? loadDocument(document, file, listener) : await loadRules(file, listener)
  } catch (error) {
    const isForEnvoy =
      error instanceof RulesError && error.problems.some(({ code }) => code === 'limits_for_envoy')
    if (isForEnvoy) return undefined
    throw error
  }
}

/**
 * `weir rules check`: prints the rules as Weir reads them, warnings and suggestions. With `strict`,
 * rules with warnings are refused.
 */
export async function checkRules(
  { file, strict = false }: { readonly file: string; readonly strict?: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const warnings: PrintableError[] = []
  const suggestions: PrintableError[] = []
  const listener: WarningListener = {
    nowMs: Date.now(),
    onWarning: (warning) => warnings.push(warning),
    onSuggestion: (suggestion) => suggestions.push(suggestion),
  }
  const all = await loadInput(file, listener, (read) => loadRulesOrFail(file, listener, read))
  const isRefused = strict && warnings.length > 0
  for (const [index, { place, book }] of isRefused ? [] : all.entries()) {
    if (index > 0) terminal.print('')
    if (all.length > 1) terminal.print(terminal.bold(place))
    printRules(book, terminal)
  }
  // They are last, so that a long list of overrides does not hide them.
  for (const message of [...warnings, ...suggestions]) terminal.printError(renderError(message))
  if (isRefused) {
    const message = `--strict refuses rules with warnings, and these have ${warnings.length}`
    throw new CommandError(message, { exit: 'configuration' })
  }
  return 'ok'
}

function printRules({ definitions, definition }: RuleBook, terminal: Terminal): void {
  const showsPolicies = definitions.some(({ onPartition }) => onPartition !== undefined)
  const showsOvershoot = definitions.some(({ overshoot }) => overshoot !== undefined)
  const rows = definitions.flatMap((rule) => {
    const { name, mode, limits, regions, regionLimits } = rule
    const settings: string[] = showsPolicies ? [mode, partitionPolicyText(rule)] : [mode]
    if (showsOvershoot) settings.push(renderOvershoot(overshootOf(rule)))
    const texts = isTiered(limits)
      ? [
          `tier ${limits.template.text}, otherwise ${limits.fallback}${limits.countsApart ? ', counted apart' : ''}`,
        ]
      : limitTexts(rule.zeroQuota ?? limits, regions === 'each' ? ' per region' : '')
    if (regionLimits !== undefined) texts.push(...limitTexts(regionLimits, ' per region'))
    return texts.map((text, index) => (index === 0 ? [name, text, ...settings] : ['', text]))
  })
  const heading = ['RULE', 'LIMIT', 'MODE']
  if (showsPolicies) heading.push('ON PARTITION')
  if (showsOvershoot) heading.push('OVERSHOOT')
  printTable(heading, rows, terminal)
  const tiersAndOverrides = [
    ...definition.tiers.map(({ name, limits, zeroQuota }) => [
      `tier ${name}`,
      renderLimits(zeroQuota ?? limits),
    ]),
    ...definition.overrides.map(({ rule, key, limits, expiresMs }) => {
      const until = expiresMs === undefined ? '' : ` until ${new Date(expiresMs).toISOString()}`
      return [`override of ${rule} for ${JSON.stringify(key)}`, `${renderLimits(limits)}${until}`]
    }),
  ]
  if (tiersAndOverrides.length > 0) {
    for (const line of ['', ...alignColumns(tiersAndOverrides)]) terminal.print(line)
  }
}

function partitionPolicyText({
  regions,
  onPartition = DEFAULT_ON_PARTITION,
}: RuleDefinition): string {
  return regions === 'each' ? 'does not apply' : onPartition
}

/** `weir rules diff`: prints what changes for clients. Notes on counts go to stderr, because scripts read the changes. */
export async function diffRules(
  { before, after }: { readonly before: string; readonly after: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const [previous, next] = [await loadRulesOrFail(before), await loadRulesOrFail(after)]
  const lines = differences(previous.definition, next.definition)
  for (const line of lines.length > 0 ? lines : ['nothing changes']) terminal.print(line)
  for (const line of countEffects(previous.definition, next.definition)) terminal.printError(line)
  return 'ok'
}

function limitTexts(limits: LimitSet, reach: string): string[] {
  return typeof limits === 'string' ? [limits] : limits.map((one) => renderLimit(one) + reach)
}

/** `weir rules schema`: the JSON Schema of rules files, for editors. */
export async function printSchema(_: object, terminal: Terminal): Promise<ExitCode> {
  terminal.print(...JSON.stringify(editorSchema(), null, 2).split('\n'))
  return 'ok'
}
