import { testPageFunction } from '../../support/manual/page-function-cases.ts'
import { php } from '../../support/manual/page-functions.ts'

testPageFunction(php)
