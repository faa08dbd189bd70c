//go:build integration

package transparency

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/explore"
)

// machinesMax bounds the machines, and so the log groups. Three are the fewest for a cause that passes through another group.
const machinesMax = 3

// scenario has the bounds of one search.
type scenario struct {
	// layout names the machines, from a on. A space begins another log group, and a slash another node.
	layout string
	// requests has a word for each request: the machines that it passes. After "!" the last one asks for an activity, and "?" marks a read.
	requests     string
	failures     int
	frameRecords int // 0: a frame takes all records
}

func (sc scenario) String() string {
	return fmt.Sprintf("layout %q, requests %q, failures %d, frame %d", sc.layout, sc.requests, sc.failures, sc.frameRecords)
}

// system is a state of all nodes, their storage, the network and the observers.
type system struct {
	requests     []input
	nodes        int
	frameRecords int
	bug          bug

	failures int // that are left
	machines []machine
	groups   []group
	network  []command     // a sorted set; it includes the queues inside of nodes
	seen     []observation // a sorted set
}

func newSystem(sc scenario, planted bug) *system {
	s := &system{frameRecords: cmp.Or(sc.frameRecords, math.MaxInt), bug: planted, failures: sc.failures}
	for node := range strings.SplitSeq(sc.layout, "/") {
		for letters := range strings.FieldsSeq(node) {
			for range letters {
				s.machines = append(s.machines, machine{group: len(s.groups)})
			}
			s.groups = append(s.groups, group{node: s.nodes})
		}
		s.nodes++
	}
	for n, route := range strings.Fields(sc.requests) {
		request := input{client, route, "r" + strconv.Itoa(n+1)}
		s.requests = append(s.requests, request)
		s.post(command{input: request})
	}
	return s
}

func (s *system) machine(n name) *machine { return &s.machines[n-'a'] }

func (s *system) groupOf(n name) *group { return &s.groups[s.machine(n).group] }

// with adds an element to a sorted set.
func with[T any](set []T, element T, compare func(a, b T) int) []T {
	at, found := slices.BinarySearchFunc(set, element, compare)
	if found {
		return set
	}
	return slices.Insert(set, at, element)
}

// orNil makes all empty lists equal for the explorer.
func orNil[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return list
}

// verb is a kind of transition. Its text is for traces.
type verb string

const (
	arrives     verb = "arrives"
	commits     verb = "begins a commit"
	isStored    verb = "has its commit stored"
	isRefused   verb = "has its commit refused"
	isUncertain verb = "has its commit stored without a confirmation"
	opens       verb = "opens"

	arrivesTwice verb = "arrives, and will arrive again"
	fails        verb = "fails"
	leaves       verb = "leaves its node"
	crashes      verb = "crashes"
	reconnects   verb = "the connections break"
)

// transition is one thing that can happen next.
type transition struct {
	verb  verb
	place int // in system.network or system.groups
	node  int
}

// appendProgress appends the transitions that cost no failure.
func (s *system) appendProgress(list []transition) []transition {
	for at, c := range s.network {
		if !s.groupOf(c.to()).down && !s.isEarly(c) {
			list = append(list, transition{verb: arrives, place: at})
		}
	}
	for node := range s.nodes {
		if alone, tied := s.ready(node); alone|tied != 0 {
			list = append(list, transition{verb: commits, node: node})
		}
	}
	down := s.groupsWhere(func(g *group) bool { return g.down })
	for number, g := range s.groups {
		isFirstOfPart := g.part&-g.part == only(number)
		if isFirstOfPart {
			list = append(list, transition{verb: isStored, place: number})
		}
		if isFirstOfPart && g.part&down != 0 { // the failure of one group pays for that of its commit
			list = append(list, transition{verb: isRefused, place: number}, transition{verb: isUncertain, place: number})
		}
		for node := range s.nodes {
			if g.down && g.part == 0 {
				list = append(list, transition{opens, number, node})
			}
		}
	}
	return list
}

// appendFailures appends the failures to the result of appendProgress.
func (s *system) appendFailures(list []transition) []transition {
	for _, t := range list {
		if t.verb == arrives {
			list = append(list, transition{verb: arrivesTwice, place: t.place})
		}
	}
	for number, g := range s.groups {
		if !g.down {
			list = append(list, transition{verb: fails, place: number})
		}
		if g.tied && len(g.pending) == 0 { // otherwise it is like a failure
			list = append(list, transition{verb: leaves, place: number})
		}
	}
	for node := range s.nodes {
		list = append(list, transition{verb: crashes, node: node})
	}
	if s.nodes > 1 {
		list = append(list, transition{verb: reconnects})
	}
	return list
}

func (s *system) take(t transition) {
	switch t.verb {
	case arrives:
		c := s.network[t.place]
		s.network = orNil(slices.Delete(s.network, t.place, t.place+1))
		s.receive(c)
	case arrivesTwice:
		s.receive(s.network[t.place])
	case commits:
		s.beginCommit(t.node)
	case isStored:
		s.store(s.groups[t.place].part)
	case isRefused:
		s.refuse(s.groups[t.place].part)
	case isUncertain:
		s.lose(s.groups[t.place].part)
		s.store(s.groups[t.place].part)
	case opens:
		s.open(t.place, t.node)
	case fails:
		s.lose(only(t.place))
	case leaves:
		s.leave(t.place)
	case crashes:
		s.crash(t.node)
	case reconnects:
		s.reconnect()
	}
}

// line is a transition in a trace. It is formatted only for a counterexample.
type line struct {
	*system
	transition
}

func (l line) String() string {
	switch l.verb {
	case arrives, arrivesTwice:
		c := l.network[l.place]
		return fmt.Sprintf("%s for %v %s", cmp.Or(c.value, fmt.Sprint("acknowledgement ", c.number)), c.to(), l.verb)
	case commits, crashes:
		return fmt.Sprintf("node %d %s", l.node+1, l.verb)
	case opens:
		return fmt.Sprintf("group %d opens at node %d", l.place+1, l.node+1)
	case reconnects:
		return string(l.verb)
	}
	return fmt.Sprintf("group %d %s", l.place+1, l.verb)
}

// check checks the claim. The system has ended if only a failure could still happen. Committed steps and
// observations only grow, so their number at the last check shows whether there is anything new.
func (s *system) check(ended bool, checked *int) error {
	var committed [machinesMax][]step
	facts := len(s.seen)
	for at, m := range s.machines {
		committed[at] = m.disk.steps
		facts += len(m.disk.steps)
	}
	if facts == *checked && !ended {
		return nil
	}
	*checked = facts
	execution, err := explain(s.requests, committed)
	if err != nil {
		return err
	}
	if err := execution.checkSeen(s.seen); err != nil || !ended {
		return err
	}
	return execution.checkEnd(s.requests, s.seen)
}

// drive checks the system, and lets the explorer choose a transition each time that a timer fires. It delivers a violation.
// The whole system is one component, because a node of the explorer gets no input while it syncs
// (docs/design/clusters.md#the-bounded-check-of-failure-transparency).
func (s *system) drive(c *replica.Context, deliver func(error)) {
	var timer *replica.Timer
	list := make([]transition, 0, 16)
	checked := 0
	timer = replica.NewTimer(c, func() {
		list = s.appendProgress(list[:0])
		free := len(list)
		if err := s.check(free == 0, &checked); err != nil {
			deliver(err)
			return
		}
		if s.failures > 0 {
			list = s.appendFailures(list)
		}
		if len(list) == 0 {
			return
		}
		choice := c.Choose(len(list))
		if choice >= free {
			s.failures--
		}
		c.Note("%v", line{s, list[choice]})
		s.take(list[choice])
		timer.Set(0)
	})
	timer.Set(0)
}

// search visits all states of a scenario, up to the first violation.
func search(sc scenario, planted bug) (explore.Result, error) {
	build := func(c *replica.Context, deliver func(error)) *system {
		s := newSystem(sc, planted)
		s.drive(c.In("holdfast"), deliver)
		return s
	}
	model := explore.Model[struct{}, error]{
		System: replica.NewSystem(build, func(*system, struct{}) {}),
		Nodes:  1,
		Check:  func(h replica.History[error]) error { return cmp.Or(h.Delivered[0]...) },
	}
	return model.Run()
}

// traceOf returns the transitions of a counterexample, one on each line.
func traceOf(r explore.Result) string {
	var lines []string
	for _, event := range r.Trace {
		for _, note := range event.Effects.Notes {
			lines = append(lines, note.Text)
		}
	}
	return strings.Join(lines, "\n")
}
