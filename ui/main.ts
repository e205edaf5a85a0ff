import type { OverviewAnswer } from '../src/protocols/http/routes/insight/overview.ts'
import { ApiClient, ApiError } from './api/api-client.ts'
import { ClusterView } from './cluster/cluster-view.ts'
import { EventsView } from './cluster/events-view.ts'
import { NodeColours } from './cluster/node-colours.ts'
import { CHART_SECONDS } from './cluster/traffic-history.ts'
import { DemoView } from './demo/demo-view.ts'
import { byId, element, setText } from './dom/element.ts'
import { TimeRange } from './dom/time-range.ts'
import { KeyView } from './keys/key-view.ts'
import { TopView } from './keys/top-view.ts'
import { UsageView } from './keys/usage-view.ts'
import { GrantsView } from './limits/grants-view.ts'
import { LimitChanges } from './limits/limit-changes.ts'
import { LimitForm } from './limits/limit-form.ts'
import { LimitsView } from './limits/limits-view.ts'
import { QuotasView } from './limits/quotas-view.ts'
import { RolloutsView } from './limits/rollouts-view.ts'

const INTERVAL_MS = 1_000
/** An answer takes half a second if another node hangs, and longer on a busy machine. */
const OVERVIEW_TIMEOUT_MS = 3_000
/** Lists change less often than the cluster. */
const LISTS_EVERY = 5
/** Seconds that are asked for again, because nodes may have reported them late. */
const OVERLAP_SECONDS = 4

const api = new ApiClient()
const colours = new NodeColours()
const cluster = new ClusterView(api, colours)
const demo = new DemoView(api, colours)
const range = new TimeRange()
const events = new EventsView(api, range, (timeMs) => cluster.markFailure(timeMs))
const usage = new UsageView(api, range)
const key = new KeyView(api, usage)
const top = new TopView(api, key)
const changes = new LimitChanges(api, () => void refreshLists())
const limits = new LimitsView(api, changes)
const rollouts = new RolloutsView(api, changes)
const grants = new GrantsView(api)
const quotas = new QuotasView(api)
const form = new LimitForm(api, changes)

let lastAnswerMs: number | undefined
let rounds = 0

async function refreshLists(): Promise<void> {
  await Promise.all([events, top, limits, grants, rollouts, quotas].map((view) => view.refresh()))
}

/** The seconds since the last answer. A browser slows down the timers of hidden pages. */
function missedSeconds(): number {
  if (lastAnswerMs === undefined) return CHART_SECONDS
  const passed = Math.ceil((Date.now() - lastAnswerMs) / 1_000)
  return Math.min(CHART_SECONDS, passed + OVERLAP_SECONDS)
}

async function refresh(): Promise<void> {
  const path = `overview?seconds=${missedSeconds()}`
  const options = { timeoutMs: OVERVIEW_TIMEOUT_MS }
  const overview = await api.request<OverviewAnswer>(path, options)
  lastAnswerMs = Date.now()
  showSignIn(false)
  document.body.classList.toggle('read-only', overview.readOnly)
  showRules(overview.rules)
  if (api.isDemo) await demo.open()
  cluster.update(overview, demo.pages)
  usage.setAnsweringNodes(overview.members.flatMap(({ id, report }) => (report === null ? [] : id)))
  void key.refresh()
  if (rounds % LISTS_EVERY === 0) void refreshLists()
  rounds += 1
}

function showRules(rules: readonly string[]): void {
  for (const id of ['key-rule', 'limit-rule', 'grant-rule']) {
    const list = byId<HTMLSelectElement>(id)
    const present = Array.from(list.options, ({ value }) => value)
    if (JSON.stringify(present) === JSON.stringify(rules)) continue
    const { value } = list
    list.replaceChildren(...rules.map((rule) => element('option', { value: rule }, rule)))
    if (rules.includes(value)) list.value = value
    if (id === 'limit-rule') void form.showPresent()
  }
}

function showSignIn(isNeeded: boolean, problem = ''): void {
  const signIn = byId('sign-in')
  const wasHidden = signIn.hidden
  signIn.hidden = !isNeeded
  byId('content').hidden = isNeeded
  byId('range').hidden = isNeeded
  byId('sign-out').hidden = isNeeded || !api.hasToken
  setText(byId('sign-in-problem'), problem)
  if (!isNeeded) return
  setText(byId('headline'), 'Waiting for a token')
  if (wasHidden) byId('token').focus()
}

/** Asks once a second until a token is needed. */
async function run(): Promise<void> {
  for (;;) {
    const startMs = Date.now()
    try {
      await refresh()
    } catch (error) {
      if (error instanceof ApiError && error.status === 401) {
        const problem = api.hasToken ? 'This token is not valid on this node.' : ''
        api.useToken(undefined)
        showSignIn(true, problem)
        return
      }
      cluster.showUnreachable()
    }
    const waitMs = Math.max(0, startMs + INTERVAL_MS - Date.now())
    await new Promise((resume) => setTimeout(resume, waitMs))
  }
}

byId('sign-in').addEventListener('submit', (event) => {
  event.preventDefault()
  const input = byId<HTMLInputElement>('token')
  api.useToken(input.value.trim())
  input.value = ''
  void run()
})
byId('sign-out').addEventListener('click', () => {
  api.useToken(undefined)
  // Nothing that the token has shown remains on the page.
  sessionStorage.clear()
  location.reload()
})
// The first click may have replaced the button, so the second would make another change.
document.addEventListener(
  'click',
  (event) => {
    const isOnButton = event.target instanceof Element && event.target.closest('button') !== null
    if (event.detail < 2 || !isOnButton) return
    event.preventDefault()
    event.stopPropagation()
  },
  { capture: true },
)
range.onChange(() => void Promise.all([events.refresh(), key.refresh()]))
byId('key-change').addEventListener('click', () => {
  if (key.selected !== undefined) form.edit(key.selected)
})

void run()
