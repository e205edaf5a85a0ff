package weir

import (
	"sync"
	"time"
)

const (
	// After this many failures in a row, calls do not wait for a node.
	breakerFailures = 5
	probeInterval   = time.Second
)

// A breaker keeps calls away from a node that fails, or that has asked for a pause.
type breaker struct {
	mutex                  sync.Mutex
	failures               int
	nextProbe, pausedUntil time.Time
}

// permit says whether to ask the node, or else whether to probe it in the background.
func (b *breaker) permit(now time.Time) (ask, probe bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	switch {
	case now.Before(b.pausedUntil):
		return false, false
	case b.failures < breakerFailures:
		return true, false
	case now.Before(b.nextProbe):
		return false, false
	}
	b.nextProbe = now.Add(probeInterval)
	return false, true
}

func (b *breaker) isClosed() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.failures < breakerFailures
}

// halfOpen permits calls until the next failure.
func (b *breaker) halfOpen() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.failures = min(b.failures, breakerFailures-1)
}

// showsHealth is also true for a node that lacks one rule, because it still answers checks of the others.
func showsHealth(failure *Failure) bool {
	return failure == nil || failure.isOfRule()
}

func (b *breaker) record(now time.Time, failure *Failure) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if showsHealth(failure) {
		b.failures = 0
		return
	}
	if b.failures++; b.failures == breakerFailures {
		b.nextProbe = now.Add(probeInterval)
	}
	if until := now.Add(failure.pause); failure.pause > 0 && until.After(b.pausedUntil) {
		b.pausedUntil = until
	}
}

func (b *breaker) retryIn(now time.Time) time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.failures < breakerFailures {
		return b.pausedUntil.Sub(now)
	}
	return max(b.pausedUntil.Sub(now), b.nextProbe.Sub(now))
}
