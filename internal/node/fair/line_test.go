package fair

import (
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the invariants of the package. Method: scripts. "a1" adds an attempt of the key a with the age 1, "a1!9"
// one with a priority, and "_1" one without a permit. The key w has the weight 3.
// "." takes the first, "-a1" removes one, and "<a1" returns one.

type item struct {
	name string
	link Link[*item]
	run  msg.TaskRun
}

func newItem(word string) *item {
	name, urgency, _ := strings.Cut(word, "!")
	priority, _ := strconv.ParseInt(urgency, 10, 64)
	age, _ := strconv.Atoi(name[1:])
	i := &item{name: name, run: msg.TaskRun{Task: msg.Task{Asked: msg.Time(age)}}}
	if name[0] != '_' {
		i.run.Ticket = &msg.Ticket{Claim: msg.Claim{Queue: "q", Key: name[:1], Priority: priority}}
	}
	if name[0] == 'w' {
		i.run.Weight = 3
	}
	return i
}

func TestLineKeepsTheOrderOfQueues(t *testing.T) {
	for claim, c := range map[string]struct{ script, want string }{
		"the highest priority is first":         {"a1 a2!-1 b3 a4!9 b5!3", "a4 b5 a1 b3 a2"},
		"keys take turns":                       {"a1 a2 a3 a4 b5 b6 c7", "a1 b5 c7 a2 b6 a3 a4"},
		"keys have turns by their weights":      {"a1 a2 a3 w4 w5 w6 w7 w8 w9", "w4 w5 a1 w6 w7 w8 a2 w9 a3"},
		"a new key waits for one round at most": {"a1 a2 a3 a4 a5 . . b6", "a1 a2 a3 b6 a4 a5"},
		"a key that comes back saves no turn":   {"a1 a2 a3 b4 . . b5 . . b6", "a1 b4 a2 b5 a3 b6"},
		"urgent turns cost no others":           {"a1 a2 a3 b4!1 b5!1 b6!1 . . . b7", "b4 b5 b6 a1 b7 a2 a3"},
		"the oldest of a key is first":          {"a3 a1 a2", "a1 a2 a3"},
		"work without a permit alternates":      {"_1 _2 _3 a4!9 a5!9", "a4 _1 a5 _2 _3"},
		"a removal costs no turn":               {"a1 a2 a3 b4 b5 _6 -a1 -a2 -_6", "a3 b4 b5"},
		"a returned attempt keeps its turn":     {"a1 a2 b3 b4 . <a1", "a1 a1 b3 a2 b4"},
		"so does one without a permit":          {"_1 _2 a3 a4 . . <_1", "a3 _1 _1 a4 _2"},
	} {
		var line Line[*item]
		var taken []string
		items := map[string]*item{}
		take := func() {
			i := line.First()
			line.Take(&i.link)
			taken = append(taken, i.name)
		}
		for word := range strings.FieldsSeq(c.script) {
			switch i := items[word[1:]]; word[0] {
			case '.':
				take()
			case '-':
				line.Remove(&i.link)
			case '<':
				line.Return(&i.link, i, &i.run)
			default:
				i = newItem(word)
				items[i.name] = i
				line.Push(&i.link, i, &i.run)
			}
		}
		for line.Len() > 0 {
			take()
		}
		if got := strings.Join(taken, " "); got != c.want {
			t.Errorf("%s: %s: got %s, want %s", claim, c.script, got, c.want)
		}
		if left := line.turns; len(left.order)+len(left.keys)+len(left.levels) > 0 || line.First() != nil {
			t.Errorf("%s: the empty line has %+v", claim, left)
		}
	}
}

func TestAttemptWithoutAPermitAllocatesNothing(t *testing.T) {
	var line Line[*item]
	i := newItem("_1")
	if got := testing.AllocsPerRun(10, func() { line.Push(&i.link, i, &i.run); line.Take(&line.First().link) }); got > 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}
