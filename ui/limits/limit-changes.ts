import { impactText } from '../../src/cli/commands/limits/limit-text.ts'
import type { LimitPage } from '../../src/control/managed/views/limit-list.ts'
import type { RolloutView } from '../../src/control/rollouts/rollout-view.ts'
import type { LimitImpact } from '../../src/insight/keys/top/limit-impact.ts'
import { type ApiClient, ApiError, errorText } from '../api/api-client.ts'
import { confirm } from '../dom/confirmation.ts'
import { byId, type Child, element, isolated } from '../dom/element.ts'
import { listed } from '../dom/numbers.ts'

/** What the API says about a change. */
interface ChangeResult {
  readonly id?: string
  readonly changes: readonly string[]
  /** Only of a dry run. */
  readonly impact?: LimitImpact
  readonly rollout?: RolloutView
  readonly missing?: readonly string[]
  readonly warnings?: readonly string[]
  readonly problem?: string
}

/** A change of limits or rollouts. `path` is below that of the API. */
export interface Change {
  readonly path: string
  readonly method?: 'POST' | 'DELETE'
  readonly body?: object
}

/** Makes changes, shows their results, and can undo them. */
export class LimitChanges {
  readonly #api: ApiClient
  readonly #onChange: () => void

  constructor(api: ApiClient, onChange: () => void) {
    this.#api = api
    this.#onChange = onChange
  }

  /** Asks first, because the change is for all keys. Otherwise like `make`. */
  async makeForAll(change: Change): Promise<boolean> {
    const { path, method = 'POST', body } = change
    try {
      const options = { method, ...(body !== undefined && { body }) }
      const dryRun = await this.#api.request<ChangeResult>(`${path}?dry_run=true`, options)
      if (dryRun.changes.length === 0) {
        showResult('bad', 'These are the present limits: write others.')
        return false
      }
      return (await isConfirmed(dryRun)) && (await this.make(change))
    } catch (error) {
      showResult('bad', errorText(error))
      return false
    }
  }

  /** Returns whether the change was made. Never rejects. */
  async make(change: Change): Promise<boolean> {
    const { path, method = 'POST', body } = change
    // The former change can no longer be undone from here.
    showResult('note', 'Changing')
    try {
      const options = { method, ...(body !== undefined && { body }) }
      const result = await this.#api.request<ChangeResult>(path, options)
      const undo = element('button', { type: 'button' }, 'Undo')
      undo.addEventListener('click', () => void this.#undo(path, result))
      showResult(result.problem === undefined ? 'good' : 'bad', ...resultTexts(result), ' ', undo)
      this.#onChange()
      return true
    } catch (error) {
      showResult('bad', errorText(error))
      if (!(error instanceof ApiError)) {
        byId('limit-result').append(' The change may have been made: see the lists on this page.')
        this.#onChange()
      }
      return false
    }
  }

  /** The answer to a removal has no id. Then it is in the path. */
  async #undo(path: string, { id, rollout }: ChangeResult): Promise<boolean> {
    const [, idInPath, action] = path.split('/')
    if (rollout === undefined) return this.make({ path: `rate-limits/${id ?? idInPath}/undo` })
    const { rule, tier, limits } = rollout
    if (action === undefined) return this.make({ path: `rollouts/${rollout.id}/abort` })
    if (action === 'abort') return this.make({ path: 'rollouts', body: { rule, tier, limits } })
    const query = new URLSearchParams(tier === undefined ? { rule: rule ?? '', key: '' } : { tier })
    const found = await this.#api.request<LimitPage>(`rate-limits?${query}`).catch(() => undefined)
    return this.make({ path: `rate-limits/${found?.id}/undo` })
  }
}

function isConfirmed({ changes, impact }: ChangeResult): Promise<boolean> {
  return confirm({
    heading: 'Change this for all keys, on all nodes?',
    consequences: [...changes, ...(impact === undefined ? [] : [impactText(impact)])],
    action: 'Change it for all keys',
  })
}

export function showResult(kind: 'good' | 'bad' | 'note', ...parts: readonly Child[]): void {
  const result = byId('limit-result')
  result.className = kind
  result.replaceChildren(...parts)
}

export function resultTexts(result: ChangeResult, start = 'Done'): Child[] {
  const { changes, missing = [], warnings = [], problem } = result
  const texts: Child[] = [start]
  if (changes.length > 0) texts.push(': ', isolated(changes.join('; ')))
  texts.push('.')
  for (const text of warnings.concat(problem ?? [])) texts.push(' Warning: ', isolated(text), '.')
  if (missing.length > 0) texts.push(` These nodes do not have it yet: ${listed(missing)}.`)
  return texts
}
