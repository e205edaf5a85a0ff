import { missingHelm } from './chart.ts'

/** Lets Go build Helm once. Otherwise each test of the chart builds it, all at the same time. */
export function setup(): void {
  missingHelm()
}
