package fault

// Schedule has the parts of a world that can be left out: faults, and operations of
// clients.
type Schedule struct {
	Faults     []Fault
	Operations int // of all clients together; 0: all
}

// shrinkRuns bounds the worlds that Shrink runs, which take a few seconds.
const shrinkRuns = 600

// Shrink returns a smaller schedule that still fails, with fewer operations and
// faults. Fails runs the world of a schedule and reports whether it fails.
func Shrink(s Schedule, fails func(Schedule) bool) Schedule {
	r := &shrinker{fails: fails, left: shrinkRuns, best: s}
	for before := (Schedule{}); r.left > 0 && (len(before.Faults) != len(r.best.Faults) || before.Operations != r.best.Operations); {
		before = r.best
		r.fewerOperations()
		r.fewerFaults()
	}
	return r.best
}

type shrinker struct {
	fails func(Schedule) bool
	left  int
	best  Schedule
}

// try makes a schedule the best one if it fails.
func (r *shrinker) try(s Schedule) bool {
	if r.left == 0 {
		return false
	}
	r.left--
	if !r.fails(s) {
		return false
	}
	r.best = s
	return true
}

// fewerOperations searches the least number of operations that fails, by halves.
func (r *shrinker) fewerOperations() {
	enough, few := r.best.Operations, 0
	for enough-few > 1 {
		middle := (enough + few) / 2
		if r.try(Schedule{r.best.Faults, middle}) {
			enough = middle
		} else {
			few = middle
		}
	}
}

// fewerFaults leaves out sequences of faults, long ones first.
func (r *shrinker) fewerFaults() {
	for size := max(len(r.best.Faults)/2, 1); size > 0; size /= 2 {
		for at := 0; at < len(r.best.Faults); {
			end := min(at+size, len(r.best.Faults))
			fewer := append(append([]Fault(nil), r.best.Faults[:at]...), r.best.Faults[end:]...)
			if !r.try(Schedule{fewer, r.best.Operations}) {
				at = end
			}
		}
	}
}
