import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import type { Problem } from '../../base/documents/diagnostic.ts'
import { LARGE_BYTES_MIN } from '../../base/documents/yaml-document.ts'
import { threadModule } from '../../base/thread-module.ts'
import { RuleBook } from '../book/rule-book.ts'
import type { OverrideDefinition } from '../definition.ts'
import type { OverrideShape } from '../validation/schema.ts'
import { createCompiler } from './compile.ts'
import { isText, loadTextOrFile, sourceName } from './load.ts'
import { RulesError } from './rules-error.ts'
import type { RulesJob, RulesJobResult } from './rules-worker.ts'
import type { WarningListener } from './warning-listener.ts'

/**
 * Heap of the thread that reads a file, in MB. A valid file needs at most half of it. Without this
 * limit, a file with a mistake in each line could end the process.
 */
const HEAP_MB_MAX = 160

/**
 * Reads rules like `loadTextOrFile`, for a node that answers checks meanwhile. Another thread reads and
 * validates large files. This one only creates the definitions, in short steps.
 */
export async function loadInBackground(
  rules: string,
  listener: WarningListener,
): Promise<RuleBook> {
  const result = (await isLarge(rules))
    ? await runWorker({ rules, nowMs: listener.nowMs })
    : undefined
  if (result === undefined) return loadTextOrFile(rules, listener)
  if (result.type === 'invalid') throw new RulesError(sourceName(rules), result.problems)
  for (const warning of result.warnings) listener.onWarning(warning)
  const { definition, compileOverride } = createCompiler(result.shape)
  const overrides: OverrideDefinition[] = []
  for (const part of result.overrides) {
    for (const override of JSON.parse(part) as OverrideShape[]) {
      overrides.push(compileOverride(override))
    }
    await setImmediate()
  }
  const { version, shape } = result
  return new RuleBook({ ...definition, overrides }, { version, shape })
}

async function isLarge(rules: string): Promise<boolean> {
  if (isText(rules)) return rules.length >= LARGE_BYTES_MIN
  const file = await stat(rules).catch(() => undefined)
  return file !== undefined && file.size >= LARGE_BYTES_MIN
}

/** Returns undefined if the worker cannot start, for instance because its file is not in the bundle. */
async function runWorker(job: RulesJob): Promise<RulesJobResult | undefined> {
  let worker: Worker | undefined
  try {
    worker = new Worker(threadModule('./rules-worker.js', import.meta.url), {
      workerData: job,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
    })
    const [result] = (await once(worker, 'message')) as [RulesJobResult]
    return result
  } catch (error) {
    const isTooLarge = error instanceof Error && 'code' in error && error.code === OUT_OF_MEMORY
    return isTooLarge ? { type: 'invalid', problems: [TOO_LARGE] } : undefined
  } finally {
    void worker?.terminate()
  }
}

const OUT_OF_MEMORY = 'ERR_WORKER_OUT_OF_MEMORY'
const TOO_LARGE: Problem = {
  path: [],
  line: 1,
  column: 1,
  code: 'file_too_large',
  message:
    'needs too much memory, probably because thousands of lines have the same mistake: find it with "weir rules check"',
}
