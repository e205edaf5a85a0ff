package weir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// The least time between the first lines of two outages.
	outageInterval = 10 * time.Second
	// A throttledLog prints at most this many different lines in a minute.
	maxLogLines = 100
)

// An outageLog prints one line when OnFailure begins to decide, and one when that ends.
type outageLog struct {
	logger *slog.Logger
	// isFailing is true between the two lines. It changes only under the mutex.
	isFailing atomic.Bool
	mutex     sync.Mutex
	began     time.Time
	// checks counts the answers of OnFailure that no line has reported.
	checks int
}

func (l *outageLog) failed(ctx context.Context, mode FailureMode, failure *Failure) {
	l.mutex.Lock()
	l.checks++
	begins := !l.isFailing.Load() && time.Since(l.began) >= outageInterval
	if begins {
		l.isFailing.Store(true)
		l.began = time.Now()
	}
	l.mutex.Unlock()
	if !begins {
		return
	}
	effect := "nothing is limited"
	if mode == Closed {
		effect = "all checks are refused"
	}
	l.print(ctx, fmt.Sprintf("Weir fails %s, so %s (%s): %s", mode, effect, failure.Code, failure.Detail))
}

func (l *outageLog) decided(ctx context.Context) {
	if !l.isFailing.Load() {
		return
	}
	l.mutex.Lock()
	ends, checks, duration := l.isFailing.Swap(false), l.checks, time.Since(l.began)
	if ends {
		l.checks = 0
	}
	l.mutex.Unlock()
	if ends {
		l.print(ctx, fmt.Sprintf("Weir decides again, after %d checks in %.1f s without a node.", checks, duration.Seconds()))
	}
}

// print runs without the mutex, because a handler of the log may be slow or use the client.
func (l *outageLog) print(ctx context.Context, line string) {
	cmp.Or(l.logger, slog.Default()).WarnContext(ctx, line)
}

// A throttledLog prints a message at most once a minute for each rule and code of an error.
type throttledLog struct {
	logger  *slog.Logger
	mutex   sync.Mutex
	printed map[logLine]time.Time
}

type logLine struct{ message, rule, code string }

func (l *throttledLog) print(ctx context.Context, level slog.Level, message, rule string, cause error) {
	line := logLine{message: message, rule: rule}
	if rejected := (*RequestError)(nil); errors.As(cause, &rejected) {
		line.code = rejected.Code
	}
	if l.isDue(line) {
		cmp.Or(l.logger, slog.Default()).Log(ctx, level, message, "rule", rule, "cause", cause)
	}
}

func (l *throttledLog) isDue(line logLine) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if time.Since(l.printed[line]) < time.Minute {
		return false
	}
	maps.DeleteFunc(l.printed, func(_ logLine, last time.Time) bool { return time.Since(last) >= time.Minute })
	if len(l.printed) >= maxLogLines {
		return false
	}
	if l.printed == nil {
		l.printed = map[logLine]time.Time{}
	}
	l.printed[line] = time.Now()
	return true
}
