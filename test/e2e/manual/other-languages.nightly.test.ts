import { testPageFunction } from '../../support/manual/page-function-cases.ts'
import { java } from '../../support/manual/page-functions.ts'

testPageFunction(java)
