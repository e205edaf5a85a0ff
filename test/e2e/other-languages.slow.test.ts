import { testPageFunctions } from '../support/page-function-cases.ts'
import { INTERPRETED } from '../support/page-functions.ts'

testPageFunctions(INTERPRETED, false)
