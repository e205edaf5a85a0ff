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
	// checks counts the answers of OnFailure that no line has reported. It changes only under the mutex.
	checks atomic.Int64
	mutex  sync.Mutex
	// first and last are the times of these checks. began is that of the last first line.
	first, last, began time.Time
	// hasBegun is true between the two lines.
	hasBegun bool
	// hasBlamedAddress is true if the first line has said that the address is not that of a node.
	hasBlamedAddress bool
	mode             FailureMode
	// cause is the last failure that says more than that the node was not asked.
	cause *Failure
}

func (l *outageLog) failed(ctx context.Context, mode FailureMode, failure *Failure) {
	l.mutex.Lock()
	l.mode, l.last = mode, time.Now()
	if l.checks.Add(1) == 1 {
		l.first = l.last
	}
	if l.cause == nil || failure.Code != "circuit_open" {
		l.cause = failure
	}
	lines := l.beginIfDue()
	l.mutex.Unlock()
	l.print(ctx, lines)
}

// decided also reports a short outage that came too soon after another one.
func (l *outageLog) decided(ctx context.Context) {
	if l.checks.Load() == 0 {
		return
	}
	l.mutex.Lock()
	lines := l.beginIfDue()
	if l.hasBegun {
		l.hasBegun = false
		counted := "1 check"
		if checks := l.checks.Swap(0); checks != 1 {
			counted = fmt.Sprintf("%d checks", checks)
		}
		lines = append(lines, fmt.Sprintf("Weir decides again, after %s in %.1f s without a node.", counted, l.last.Sub(l.first).Seconds()))
	}
	l.mutex.Unlock()
	l.print(ctx, lines)
}

func (l *outageLog) beginIfDue() (lines []string) {
	if l.checks.Load() == 0 {
		return nil
	}
	// The first checks of an application that asks itself may only miss their deadline.
	isNews := l.cause.isForeign && !l.hasBlamedAddress
	if l.hasBegun && !isNews || !l.hasBegun && time.Since(l.began) < outageInterval {
		return nil
	}
	l.hasBegun, l.began, l.hasBlamedAddress = true, time.Now(), l.cause.isForeign
	effect := "nothing is limited"
	if l.mode == Closed {
		effect = "all checks are refused"
	}
	return []string{fmt.Sprintf("Weir fails %s, so %s (%s): %s", l.mode, effect, l.cause.Code, l.cause.Detail)}
}

// print runs without the mutex, because a handler of the log may be slow or use the client.
func (l *outageLog) print(ctx context.Context, lines []string) {
	for _, line := range lines {
		cmp.Or(l.logger, slog.Default()).WarnContext(ctx, line)
	}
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
	if rejected, ok := errors.AsType[*RequestError](cause); ok {
		line.code = rejected.Code
	}
	if l.isDue(line) {
		cmp.Or(l.logger, slog.Default()).Log(ctx, level, message, "rule", rule, "cause", cause)
	}
}

func (l *throttledLog) ruleFailed(ctx context.Context, mode FailureMode, failure *Failure, firstRule string) {
	effect, rule := "it limits nothing", failure.rule(firstRule)
	if mode == Closed {
		effect = "its checks are refused"
	}
	if l.isDue(logLine{message: effect, rule: rule}) {
		text := fmt.Sprintf("Weir fails %s for the rule %q, so %s (%s): %s", mode, rule, effect, failure.Code, failure.Detail)
		cmp.Or(l.logger, slog.Default()).WarnContext(ctx, text)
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
