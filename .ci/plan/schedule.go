package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
)

// A load is a percentage of one processor.
const (
	loadPerProcessor = 75 // the rest is for bursts, because a cost is only an average
	loadMin          = 25 // a job that mostly sleeps still links and starts servers
	loadOfPackage    = 50 // until it is measured: three packages at a time on two processors
	loadOfStep       = 75 // until it is measured, and the least for a busy job: two at a time
	loadOfBackJob    = 100

	mebibytesUnmeasured = 1024 // enough for the link of the largest test
)

// buildDir takes the place of the package in the job that compiles the packages of a step.
const buildDir = "build"

// machine has the resources that jobs share.
type machine struct{ processors, mebibytes int }

func (j job) load() int {
	least := loadMin
	if j.busy {
		least = loadOfStep
	}

	switch {
	case j.back:
		return loadOfBackJob
	case j.mebibytes > 0:
		return max(least, 100*max(j.processorSeconds, 1)/max(j.seconds, 1))
	case j.dir == "-":
		return loadOfStep
	}
	return max(least, loadOfPackage)
}

// holds reports whether some jobs may run together. A single job always may, however large it is.
func (m machine) holds(jobs []job) bool {
	var load, mebibytes, counted, installers, builds int
	var hasBack, hasBusy, hasAlone bool
	for _, j := range jobs {
		mebibytes += cmp.Or(j.mebibytes, mebibytesUnmeasured)
		hasBusy = hasBusy || j.busy
		hasAlone = hasAlone || j.alone
		if j.installs {
			installers++
		}
		if j.dir == buildDir {
			builds++
		}

		// One job of the back lane lives on the processor time that the others leave.
		if j.back && !hasBack {
			hasBack = true
			continue
		}
		load += j.load()
		counted++
	}

	// Builds take turns, because two with the same flags would both compile the packages that they share.
	conflicting := hasAlone || installers > 1 || builds > 1
	overloaded := counted > 1 && load > m.processors*loadPerProcessor
	crowded := hasBusy && counted > m.processors+1
	return len(jobs) == 1 || (!conflicting && !overloaded && !crowded && mebibytes <= m.mebibytes/2)
}

// The stages order the jobs of a whole run. Those that are likely to fail come first, because a fix in the
// product repeats nearly all that has passed before it.
const (
	stageFailed = iota
	stageEarly
	stageOrdinary
	stageAlone // these follow each other, so the machine has to fall idle only once
)

func (j job) stage() int {
	isNew := !j.hasRun && !j.timed
	switch {
	case j.failed:
		return stageFailed
	case j.early || isNew:
		return stageEarly
	case j.alone:
		return stageAlone
	}
	return stageOrdinary
}

// schedule overlaps the jobs of a whole run.
type schedule struct {
	machine
	waiting, running []job
	building         map[string]bool // the steps whose build has not ended
}

// newSchedule orders jobs, and adds those of the builds that they need.
func newSchedule(m machine, jobs, builds []job) *schedule {
	s := &schedule{machine: m, waiting: slices.Clone(jobs), building: map[string]bool{}}
	for _, build := range builds {
		if slices.ContainsFunc(jobs, func(j job) bool { return j.step == build.step }) {
			build.failed = slices.ContainsFunc(jobs, func(j job) bool { return j.step == build.step && j.failed })
			s.waiting = append(s.waiting, build)
			s.building[build.step] = true
		}
	}

	slices.SortStableFunc(s.waiting, func(a, b job) int {
		return cmp.Or(cmp.Compare(a.stage(), b.stage()), trueFirst(a.alone, b.alone), cmp.Compare(b.seconds, a.seconds))
	})
	return s
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// start returns the waiting jobs that fit now, and counts them as running.
func (s *schedule) start() (started []job) {
	for _, j := range s.waiting {
		if s.building[j.step] && j.dir != buildDir {
			continue
		}

		if s.holds(append(slices.Clip(s.running), j)) {
			s.running = append(s.running, j)
			started = append(started, j)
		} else if j.alone || j.failed {
			// Smaller jobs would take each gap, and put this one off until the end of the run.
			break
		}
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(j job) bool { return slices.Contains(started, j) })
	return started
}

// end frees the room of a job. Its result does not matter: nothing is retried, and tests report a broken build.
func (s *schedule) end(step, dir string) {
	s.running = slices.DeleteFunc(s.running, func(j job) bool { return j.step == step && j.dir == dir })
	if dir == buildDir {
		delete(s.building, step)
	}
}

// direct prints "start STEP PACKAGE" for each job in its turn, and reads "STEP PACKAGE" when one has ended.
// It repeats that as "ended STEP PACKAGE", so that a single loop of the script prints all output.
func (s *schedule) direct(ended io.Reader) error {
	for {
		for _, j := range s.start() {
			fmt.Println("start", j.step, j.dir)
		}
		if len(s.running) == 0 {
			return nil
		}

		var step, dir string
		if _, err := fmt.Fscanln(ended, &step, &dir); err != nil {
			return fmt.Errorf("wait for the end of a job: %w", err)
		}
		s.end(step, dir)
		fmt.Println("ended", step, dir)
	}
}
