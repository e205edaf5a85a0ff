package weir

import (
	"context"
	"encoding/json"
	"hash/crc32"
	"sync"
	"sync/atomic"
)

const maxGivenLimits = 1000

// givenLimits remembers which middleware of a client has last sent [Check.Limits] for a rule and key.
type givenLimits struct {
	mutex  sync.Mutex
	last   map[[2]string]givenLimit
	warned atomic.Bool
}

type givenLimit struct {
	by       *limit
	checksum uint32
}

// compareLimits warns if another middleware has other limits for the same count.
// One middleware may change its own, as when a customer changes the plan.
func (l *limit) compareLimits(ctx context.Context, check Check) {
	given := &l.client.givenLimits
	if len(check.Limits) == 0 || given.warned.Load() {
		return
	}
	// The check has been sent, so its limits are JSON.
	text, _ := json.Marshal(check.Limits)
	counter, own := [2]string{check.Rule, validKey(check.Key)}, givenLimit{l, crc32.ChecksumIEEE(text)}
	given.mutex.Lock()
	other, ok := given.last[counter]
	if given.last == nil || len(given.last) >= maxGivenLimits {
		given.last = map[[2]string]givenLimit{}
	}
	given.last[counter] = own
	given.mutex.Unlock()
	if ok && other.by != l && other.checksum != own.checksum {
		const message = "weir: two middlewares give different Limits to one rule and key, so they share one count: give each a rule of its own, or put the route into the key"
		l.warnOnce(ctx, &given.warned, message, "rule", check.Rule)
	}
}
