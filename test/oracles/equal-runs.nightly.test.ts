import { expect, onTestFinished, test, vi } from 'vitest'
import { RulesReloader } from '../../src/control/reload/rules-reloader.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { Driver } from '../../src/runtime/driver.ts'
import { SnapshotStore } from '../../src/runtime/snapshots/snapshot-store.ts'
import { playModel } from '../model/random-sequences.ts'
import { equalRunsModel } from './equal-runs/equal-runs-model.ts'
import { expectJudgedShare, runOracle, TIMEOUT_MS } from './run-oracle.ts'

test(
  'runs that must be equal have the same answers',
  async () => {
    const seeds = { firstSeed: 1, sequences: 30 }
    expectJudgedShare('equal runs', await runOracle('equal runs', equalRunsModel(), seeds))
  },
  TIMEOUT_MS,
)

function ignoreSnapshots() {
  return vi.spyOn(SnapshotStore.prototype, 'load').mockResolvedValue()
}

function overchargeTiers() {
  const { check } = Driver.prototype
  return vi.spyOn(Driver.prototype, 'check').mockImplementation(function (this: Driver, request) {
    return check.call(this, { ...request, cost: request.cost + Number(request.rule.includes('@')) })
  })
}

function decideAllTwice() {
  const { check } = Checks.prototype
  return vi.spyOn(Checks.prototype, 'check').mockImplementation(function (this: Checks, input) {
    if ('all' in input) void check.call(this, input)
    return check.call(this, input)
  })
}

function reloadOnlyFirstLimit() {
  const { reload } = RulesReloader.prototype
  return vi.spyOn(RulesReloader.prototype, 'reload').mockImplementation(function (
    this: RulesReloader,
    rules,
  ) {
    const text = JSON.stringify(rules, (name, value) =>
      name === 'limits' ? value.slice(0, 1) : value,
    )
    return reload.call(this, JSON.parse(text))
  })
}

test.each([
  ['restart from disk', ignoreSnapshots],
  ['one tier', overchargeTiers],
  ['all', decideAllTwice],
  ['other order', reloadOnlyFirstLimit],
] as const)(
  'the variant "%s" shows a planted defect',
  async (variant, plant) => {
    const planted = plant()
    onTestFinished(() => planted.mockRestore())
    const { failures } = await playModel(equalRunsModel([variant]), {
      firstSeed: 1,
      sequences: 4,
      isBrief: true,
    })
    expect(failures.join()).toContain(`with ${variant}: `)
  },
  TIMEOUT_MS,
)
