package client

import (
	"math"
	"strconv"
)

// FailedStep is the Step of a [Restart] that stands for the step at which the run has failed.
const FailedStep uint64 = math.MaxUint64

// The values of Request.CompletedChildren.
const (
	KeepCompleted   = "keep"   // they return their old results
	RepeatCompleted = "repeat" // they run again
)

// stepParameter returns the parameter "from" of a restart.
func stepParameter(step uint64) string {
	if step == FailedStep {
		return "failed"
	}
	return strconv.FormatUint(step, 10)
}
