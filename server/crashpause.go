package server

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/node"
)

// crashPauseVariable has the age of the process at which a crash pause ends. It is no flag, because the chart also
// sets it for older programs, which would refuse that (docs/design/crashing-inputs.md#the-pause-under-kubernetes).
const crashPauseVariable = "HOLDFAST_CRASH_PAUSE"

// processBegan is the time from which a supervisor counts. Recovery ends later, and a replica may lead much later.
var processBegan = time.Now()

// readCrashPause returns the setting in the environment, or 0.
func readCrashPause() (time.Duration, error) {
	text := strings.TrimSpace(os.Getenv(crashPauseVariable))
	if text == "" {
		return 0, nil
	}

	pause, err := spelling.DurationOrSeconds(text)
	if err != nil || pause < 0 {
		return 0, fmt.Errorf("%s is %.100q: want a time such as 11m or 660s, or 0 for no pause", crashPauseVariable, text)
	}
	return pause, nil
}

func (c *nodeCollector) addCrashPause() {
	c.gauge("holdfast_crash_pause_attempts", "Attempts of activities that wait for the end of a crash pause.", func(s *node.Stats) float64 {
		if s.CrashPause == nil {
			return 0
		}
		return float64(s.CrashPause.Attempts)
	})
}
