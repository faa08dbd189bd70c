package world

// Bounds has the bounds of Explore.
type Bounds struct {
	// Deviations is how often, in one schedule, another event may happen than the
	// next one.
	Deviations int
	// Crashes is how often, in one schedule, the process may die between two of its
	// events.
	Crashes int
	// Schedules bounds the schedules that are run; 0: no bound.
	Schedules int
}

// Exploration is the result of Explore.
type Exploration struct {
	Schedules int    // that were run
	States    int    // distinct states at which there was a choice
	Complete  bool   // all schedules within the bounds were run
	Violation string // empty: none
	Choices   []int  // of the schedule with the violation
}

// choice is a moment at which several events could be next.
type choice struct {
	options int
	taken   int
	crash   bool // the last option is a crash
	state   uint64
}

// script picks the next events, and notes the other options. It follows the prefix
// first, and then always takes the earliest event.
type script struct {
	prefix  []int
	choices []choice
	crashes int // that the schedule may still have
}

// Explore runs a small world under all schedules within bounds: every order of
// concurrent events, and a crash at every moment. It continues once from each state
// with the same number of deviations and crashes left. No schedule is run twice. Build
// must return the same world for every call.
func Explore(x Bounds, c Config, build func(Config) *World) (seen Exploration) {
	states, tried := map[uint64]bool{}, map[uint64]bool{}
	for todo := [][]int{nil}; len(todo) > 0; {
		if x.Schedules > 0 && seen.Schedules == x.Schedules {
			seen.States = len(states)
			return seen
		}
		prefix := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		s := &script{prefix: prefix, crashes: x.Crashes}
		seen.Schedules++
		c.script = s
		if violation := build(c).Run().Violation; violation != "" {
			seen.States, seen.Violation, seen.Choices = len(states), violation, s.taken()
			return seen
		}
		todo = append(todo, s.others(x, states, tried)...)
	}
	seen.States, seen.Complete = len(states), true
	return seen
}

func (s *script) taken() (list []int) {
	for _, c := range s.choices {
		list = append(list, c.taken)
	}
	return list
}

// others returns prefixes of schedules that were not tried, from the choices after
// the script's own prefix.
func (s *script) others(x Bounds, states, tried map[uint64]bool) (list [][]int) {
	deviations, crashes := x.Deviations, x.Crashes
	for n := range s.choices {
		c := &s.choices[n]
		states[c.state] = true
		if left := mix(c.state, uint64(deviations)<<8|uint64(crashes)); n >= len(s.prefix) && !tried[left] {
			tried[left] = true
			for option := range c.options {
				crash := c.crash && option == c.options-1
				if option != c.taken && (crash && crashes > 0 || !crash && deviations > 0) {
					list = append(list, append(s.taken()[:n:n], option))
				}
			}
		}
		switch {
		case c.crash && c.taken == c.options-1:
			crashes--
		case c.taken > 0:
			deviations--
		}
	}
	return list
}

// choose returns which of some events happens next, or -1 for a crash. State returns a hash of
// the world.
func (s *script) choose(events int, mayCrash bool, state func() uint64) int {
	c := choice{options: events}
	if c.crash = s.crashes > 0 && mayCrash; c.crash {
		c.options++
	}
	if c.options < 2 {
		return 0
	}
	if n := len(s.choices); n < len(s.prefix) {
		c.taken = s.prefix[n]
	}
	c.state = state()
	s.choices = append(s.choices, c)
	if c.crash && c.taken == c.options-1 {
		s.crashes--
		return -1
	}
	return c.taken
}

// mix returns a hash of two numbers.
func mix(a, b uint64) uint64 {
	a ^= b + 0x9e3779b97f4a7c15 + a<<6 + a>>2
	a ^= a >> 30
	a *= 0xbf58476d1ce4e5b9
	return a ^ a>>27
}
