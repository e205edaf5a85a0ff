import { expect, onTestFinished, test, vi } from 'vitest'
import { expectJudgedShare } from './run-oracle.ts'

test.each(['sum', 'equal runs', 'ledger'] as const)(
  'a run fails if "%s" judges few answers',
  (name) => {
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
    onTestFinished(() => write.mockRestore())
    const coverage = { requests: 2_000, judged: 260 }
    expect(() => expectJudgedShare(name, coverage)).toThrow(`the share that "${name}" judges`)
    expect(write).toHaveBeenCalledWith(`${name}: 13.0 % of 2000 answers judged exactly\n`)
  },
)
