package backlog

import (
	"slices"
	"time"
)

const (
	// baselineAnswers has a median that ignores two outliers.
	baselineAnswers = 5
	// baselineFor bounds the time for which a delay that has ended can hide the delay of a backlog.
	baselineFor = time.Minute
)

// baseline is the usual time of a question while a Window has its fewest places.
type baseline struct {
	answers  []time.Duration // for the next median
	median   time.Duration
	measured time.Time
}

func (b *baseline) add(took time.Duration) {
	b.answers = append(b.answers, took)
	if len(b.answers) == baselineAnswers {
		slices.Sort(b.answers)
		*b = baseline{median: b.answers[baselineAnswers/2], measured: time.Now()}
	}
}

// restart discards the answers for the next median, because the commands of a wider window may have delayed them.
func (b *baseline) restart() { b.answers = nil }

// value returns 0 if the time has to be measured again.
func (b *baseline) value() time.Duration {
	if time.Since(b.measured) > baselineFor {
		return 0
	}
	return b.median
}
