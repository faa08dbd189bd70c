package crdt

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: each replica shows the value that follows from the changes that it has seen. Method: three
// replicas run seeded scripts beside the model. Deltas and whole values travel as bytes or JSON, and
// arrive late, twice or never.

// checked is a model of any type.
type checked interface {
	checkScript(t *testing.T, seed uint64)
	checkCloudstate(t *testing.T, seed uint64)
	inCloudstate() bool
}

var models = map[string]checked{
	"GCounter":                   gCounterModel,
	"PNCounter":                  pnCounterModel,
	"GSet":                       gSetModel,
	"ORSet":                      orSetModel,
	"LWWRegister":                registerModel,
	"Flag":                       flagModel,
	"Vote":                       voteModel,
	"Product":                    productModel(),
	"ORMap(GCounter)":            orMapOf(gCounterModel),
	"ORMap(PNCounter)":           orMapOf(pnCounterModel),
	"ORMap(GSet)":                orMapOf(gSetModel),
	"ORMap(ORSet)":               orMapOf(orSetModel),
	"ORMap(LWWRegister)":         orMapOf(registerModel),
	"ORMap(Flag)":                orMapOf(flagModel),
	"ORMap(Vote)":                orMapOf(voteModel),
	"ORMap(Product)":             orMapOf(productModel()),
	"GMap(Product)":              gMapOf(productModel()),
	"GMap(ORMap(GCounter))":      gMapOf(orMapOf(gCounterModel)),
	"ORMap(GMap(Product))":       orMapOf(gMapOf(productModel())),
	"ORMap(ORMap(GCounter))":     orMapOf(orMapOf(gCounterModel)),
	"ORMap(ORMap(ORSet))":        orMapOf(orMapOf(orSetModel)),
	"ORMap(ORMap(Vote))":         orMapOf(orMapOf(voteModel)),
	"ORMap(ORMap(ORMap(ORSet)))": orMapOf(orMapOf(orMapOf(orSetModel))),
}

// eachSeed runs a check with some seeds, and names the first that fails.
func eachSeed(t *testing.T, name string, seeds int, check func(*testing.T, uint64)) {
	t.Run(name, func(t *testing.T) {
		var seed uint64
		defer func() {
			if t.Failed() {
				t.Logf("seed %d", seed)
			}
		}()
		for ; seed < uint64(seeds); seed++ {
			check(t, seed)
		}
	})
}

func TestReplicasShowTheChangesThatTheyHaveSeen(t *testing.T) {
	for name, m := range models {
		eachSeed(t, name, fulltest.Count(3, 40), m.checkScript)
	}
}

// message is a delta or a whole value, with the events that it tells of.
type message[P any] struct {
	value P
	told  past
}

// network is three replicas with their models, and all messages that they have ever sent.
type network[T any, P Value[T]] struct {
	t      *testing.T
	script *script
	values []P
	seen   []past
	sent   []message[P]
	deltas []message[P]
}

func newNetwork[T any, P Value[T]](t *testing.T, s *script) *network[T, P] {
	return &network[T, P]{t: t, script: s, values: []P{new(T), new(T), new(T)}, seen: []past{{}, {}, {}}}
}

// change lets a replica make a step, and sends its delta.
func (n *network[T, P]) change(i int, change func(s *script, v P, r Replica, seen past) step[P]) {
	n.script.by = replicas[i]
	before := Clone(n.values[i])
	step := change(n.script, n.values[i], replicas[i], n.seen[i])
	wantEqual(n.t, "the value before and the delta give the value after", merged(before, step.delta), n.values[i])
	n.seen[i][step.did] = true
	n.sent = append(n.sent, message[P]{step.delta, step.told})
	n.deltas = append(n.deltas, message[P]{step.delta, step.told})
}

func (n *network[T, P]) whole(i int) message[P] {
	return message[P]{Clone(n.values[i]), maps.Clone(n.seen[i])}
}

func (n *network[T, P]) receive(i int, m message[P]) {
	arrived := P(new(T))
	var err error
	if n.script.IntN(4) == 0 {
		err = throughJSON(m.value, arrived)
	} else {
		err = arrived.UnmarshalBinary(m.value.Bytes())
	}
	if err != nil {
		n.t.Fatal(err)
	}
	n.values[i].Merge(arrived)
	maps.Copy(n.seen[i], m.told)
}

func throughJSON(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// disturb lets a replica send its whole value, or receive a recent or an old message.
func (n *network[T, P]) disturb(i int) {
	switch choice := n.script.IntN(8); {
	case choice == 0 || len(n.sent) == 0:
		n.sent = append(n.sent, n.whole(i))
	case choice < 5:
		n.receive(i, n.sent[len(n.sent)-1-n.script.IntN(min(3, len(n.sent)))])
	default:
		n.receive(i, n.sent[n.script.IntN(len(n.sent))])
	}
}

func (m model[T, P]) check(n *network[T, P], i int, when string) {
	if got, want := m.got(n.values[i]), m.want(n.seen[i]); got != want {
		n.t.Fatalf("%s: %s shows %s, want %s", when, replicas[i], got, want)
	}
}

func (m model[T, P]) checkScript(t *testing.T, seed uint64) {
	n := newNetwork[T, P](t, newScript(seed, "x", "y"))
	for step := range 100 {
		i := n.script.IntN(len(replicas))
		if n.script.IntN(5) < 2 {
			n.change(i, m.change)
		} else {
			n.disturb(i)
		}
		m.check(n, i, fmt.Sprint("step ", step))
	}
	all := merged(n.values...)
	for i := range replicas {
		for _, j := range n.script.Perm(len(n.deltas)) {
			n.receive(i, n.deltas[j])
		}
		m.check(n, i, "after all deltas")
		wantEqual(t, "all deltas give the same as all values", n.values[i], all)
	}
}
