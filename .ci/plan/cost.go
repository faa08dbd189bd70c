package main

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	unknownSeconds = 5 * 60 // for the sign ?, which usually marks a long job
	linkSeconds    = 4      // a cost that is only the time of tests leaves out their link
)

// cost is a line of .ci/costs, whose header explains the columns and signs.
type cost struct {
	seconds          int
	processorSeconds int
	mebibytes        int  // 0 if only the time is known
	timed            bool // the seconds are measured or derived
}

// parseCosts returns the last cost that some rows have for each step and package.
func parseCosts(rows [][]string) (map[[2]string]cost, error) {
	costs := map[[2]string]cost{}
	for _, row := range rows {
		if len(row) != 3 && len(row) != 5 {
			return nil, fmt.Errorf("read the cost %q: want 3 or 5 columns", row)
		}
		if row[2] == "?" {
			costs[[2]string(row)] = cost{seconds: unknownSeconds}
			continue
		}

		var values [3]int
		for i, word := range row[2:] {
			value, err := strconv.Atoi(strings.TrimPrefix(word, "~"))
			if err != nil {
				return nil, fmt.Errorf("read the line of %s %s: %w", row[0], row[1], err)
			}
			values[i] = value
		}
		costs[[2]string(row)] = cost{seconds: values[0], processorSeconds: values[1], mebibytes: values[2], timed: true}
	}
	return costs, nil
}

// printUsage prints the processor seconds of all ended descendants, and the peak memory of the largest in MiB.
// A shell cannot ask for the latter, so it replaces itself by this program, which inherits its counters.
func printUsage() error {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage); err != nil {
		return fmt.Errorf("read the usage of a job: %w", err)
	}

	kibibytes := usage.Maxrss
	if runtime.GOOS == "darwin" {
		kibibytes /= 1024 // macOS counts bytes
	}
	fmt.Printf("%.0f %d\n", time.Duration(usage.Utime.Nano()+usage.Stime.Nano()).Seconds(), kibibytes/1024+1)
	return nil
}
