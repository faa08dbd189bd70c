package crdt

import (
	"encoding/hex"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Goal: the values and deltas that a release has encoded mean the same in every later version. Method: each release plays
// one history of three replicas for each type, and writes it to testdata/releases/VERSION.txt. A line has the type, a name,
// the encoding, and the content as the type's methods show it. Never change these files, or the changes below.

var addRelease = flag.String("add-release", "", "write the golden values of this `version`")

// releasedSteps is the number of changes in a history. The replicas take turns.
const releasedSteps = 15

// released is a type with its changes, and with the text of its content.
type released[T any, P Value[T]] struct {
	change func(v P, r Replica, step int) P
	show   func(v P) string
}

// goldenValue is a line of a file.
type goldenValue struct {
	name, shown string
	encoding    []byte
}

var (
	releasedGCounter = released[GCounter, *GCounter]{
		func(c *GCounter, r Replica, step int) *GCounter { return c.Add(r, 1<<(step*3)) },
		func(c *GCounter) string { return fmt.Sprint(c.Value()) }}
	releasedPNCounter = released[PNCounter, *PNCounter]{
		func(c *PNCounter, r Replica, step int) *PNCounter { return c.Add(r, int64(1-step%2*2)<<step) },
		func(c *PNCounter) string { return fmt.Sprint(c.Value()) }}
	releasedGSet = released[GSet, *GSet]{
		func(s *GSet, _ Replica, step int) *GSet { return s.Add(strings.Repeat("é", step%7)) },
		func(s *GSet) string { return fmt.Sprintf("%q", s.Elements()) }}
	releasedORSet = released[ORSet, *ORSet]{
		func(s *ORSet, r Replica, step int) *ORSet {
			switch step {
			case 4, 13:
				return s.Remove(fmt.Sprint((step - 3) % 7))
			case 8:
				return s.Clear()
			default:
				return s.Add(r, fmt.Sprint(step%7))
			}
		},
		func(s *ORSet) string { return fmt.Sprint(s.Elements()) }}
	releasedRegister = released[LWWRegister, *LWWRegister]{
		func(l *LWWRegister, _ Replica, step int) *LWWRegister {
			return l.Set(fmt.Sprint("v", step), int64(step%5-2))
		},
		func(l *LWWRegister) string {
			value, written := l.Value()
			return fmt.Sprintf("%q %v %d", value, written, l.Clock())
		}}
	releasedFlag = released[Flag, *Flag]{
		func(f *Flag, _ Replica, _ int) *Flag { return f.Enable() },
		func(f *Flag) string { return fmt.Sprint(f.Value()) }}
	releasedVote = released[Vote, *Vote]{
		func(v *Vote, r Replica, step int) *Vote { return v.Set(r, step%4 != 1) },
		func(v *Vote) string { return fmt.Sprint(v.Of("a"), v.Of("b"), v.Of("c")) }}
	releasedProduct = released[Product, *Product]{
		func(p *Product, r Replica, step int) *Product {
			return &Product{
				*releasedGCounter.change(&p.GCounter, r, step), *releasedPNCounter.change(&p.PNCounter, r, step),
				*releasedGSet.change(&p.GSet, r, step), *releasedORSet.change(&p.ORSet, r, step),
				*releasedRegister.change(&p.LWWRegister, r, step), *p.Flag.Enable(), *releasedVote.change(&p.Vote, r, step)}
		},
		func(p *Product) string { return showWithoutVote(p) + "; " + releasedVote.show(&p.Vote) }}
)

// showWithoutVote is for an ORMap, in which release 0.4.0 has shown every vote as no.
func showWithoutVote(p *Product) string {
	return strings.Join([]string{releasedGCounter.show(&p.GCounter), releasedPNCounter.show(&p.PNCounter), releasedGSet.show(&p.GSet),
		releasedORSet.show(&p.ORSet), releasedRegister.show(&p.LWWRegister), releasedFlag.show(&p.Flag)}, "; ")
}

func (inner released[T, P]) showAll(keys []string, get func(string) P) string {
	shown := map[string]string{}
	for _, key := range keys {
		shown[key] = "(" + inner.show(get(key)) + ")"
	}
	return fmt.Sprint(shown)
}

func releasedGMap[T any, P Value[T]](inner released[T, P]) released[GMap[T, P], *GMap[T, P]] {
	return released[GMap[T, P], *GMap[T, P]]{
		func(m *GMap[T, P], r Replica, step int) *GMap[T, P] {
			return m.Update(fmt.Sprint("k", step%2), func(v P) P { return inner.change(v, r, step) })
		},
		func(m *GMap[T, P]) string { return inner.showAll(m.Keys(), m.Get) }}
}

// releasedORMap removes a key in one step, while another replica updates it.
func releasedORMap[T any, P Value[T]](inner released[T, P], removal int) released[ORMap[T, P], *ORMap[T, P]] {
	return released[ORMap[T, P], *ORMap[T, P]]{
		func(m *ORMap[T, P], r Replica, step int) *ORMap[T, P] {
			key := fmt.Sprint("k", step%2)
			if step == removal {
				return m.Remove(key)
			}
			return m.Update(r, key, func(v P, r Replica) { inner.change(v, r, step) })
		},
		func(m *ORMap[T, P]) string { return inner.showAll(m.Keys(), m.Get) }}
}

// releasedRetiring removes and updates a key so often beside concurrent updates that old generations become a sum or a horizon.
func releasedRetiring[T any, P Value[T]](inner released[T, P]) released[ORMap[T, P], *ORMap[T, P]] {
	const step, rounds = 6, 12
	plain := releasedORMap(inner, -1)
	return released[ORMap[T, P], *ORMap[T, P]]{
		func(m *ORMap[T, P], r Replica, n int) *ORMap[T, P] {
			if n != step {
				return plain.change(m, r, n)
			}
			for range rounds {
				concurrent := plain.change(Clone(m), "d", step)
				m.Remove("k0")
				plain.change(m, r, step)
				m.Merge(concurrent)
			}
			return Clone(m)
		},
		plain.show}
}

var releasedTypes = map[string]interface {
	play() []goldenValue
	check(t *testing.T, values []goldenValue)
}{
	"GCounter": releasedGCounter, "PNCounter": releasedPNCounter, "GSet": releasedGSet, "ORSet": releasedORSet,
	"LWWRegister": releasedRegister, "Flag": releasedFlag, "Vote": releasedVote, "Product": releasedProduct,
	"GMap-Product":           releasedGMap(releasedProduct),
	"GMap-ORMap-ORSet":       releasedGMap(releasedORMap(releasedORSet, 6)),
	"ORMap-PNCounter":        releasedORMap(releasedPNCounter, 6),
	"ORMap-ORSet":            releasedORMap(releasedORSet, 6),
	"ORMap-LWWRegister":      releasedORMap(releasedRegister, 6),
	"ORMap-Product":          releasedORMap(released[Product, *Product]{releasedProduct.change, showWithoutVote}, 6),
	"ORMap-GMap-GCounter":    releasedORMap(releasedGMap(releasedGCounter), 6),
	"ORMap-ORMap-PNCounter":  releasedORMap(releasedORMap(releasedPNCounter, 7), 6),
	"ORMap-ORMap-ORMap-GSet": releasedORMap(releasedORMap(releasedORMap(releasedGSet, 11), 7), 6),

	"ORMap-Vote":              releasedORMap(releasedVote, 6),
	"ORMap-PNCounter-retired": releasedRetiring(releasedPNCounter),
	"ORMap-ORSet-retired":     releasedRetiring(releasedORSet),
}

// play returns the values of the history. After each fifth step, all replicas merge everything.
func (r released[T, P]) play() (values []goldenValue) {
	add := func(name string, v P) { values = append(values, goldenValue{name, r.show(v), v.Bytes()}) }
	names, copies := []Replica{"a", "b", "c"}, []P{new(T), new(T), new(T)}
	all, gaps := P(new(T)), P(new(T))
	add("empty", all)
	for step := range releasedSteps {
		if step%5 == 0 {
			copies = []P{Clone(all), Clone(all), Clone(all)}
		}
		delta := r.change(copies[step%3], names[step%3], step)
		add(fmt.Sprint("delta-", step), delta)
		all.Merge(delta)
		if step%4 == 3 {
			gaps.Merge(delta)
		}
	}
	for n, name := range names {
		add("replica-"+string(name), copies[n])
	}
	add("gaps", gaps)
	add("all", all)
	r.change(all, "a", releasedSteps)
	add("continued", all)
	return values
}

func (r released[T, P]) check(t *testing.T, values []goldenValue) {
	decode := func(name string, encoding []byte) P {
		v := P(new(T))
		if err := v.UnmarshalBinary(encoding); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return v
	}
	golden := map[string]goldenValue{}
	want := func(what string, v P, name string) {
		if got := r.show(v); got != golden[name].shown {
			t.Errorf("%s: got %s, want %s", what, got, golden[name].shown)
		}
	}
	for _, g := range values {
		golden[g.name] = g
		v := decode(g.name, g.encoding)
		want(g.name, v, g.name)
		want(g.name+", encoded again", decode(g.name, v.Bytes()), g.name)
	}
	merge := func(prefix string, order []goldenValue) P {
		v := P(new(T))
		for _, g := range order {
			if strings.HasPrefix(g.name, prefix) {
				v.Merge(decode(g.name, g.encoding))
			}
		}
		return v
	}
	backward := slices.Clone(values)
	slices.Reverse(backward)
	want("all deltas", merge("delta", values), "all")
	want("all deltas, the last first", merge("delta", backward), "all")
	want("all replicas", merge("replica", values), "all")

	changed, other := merge("all", values), merge("all", values)
	other.Merge(r.change(changed, "a", releasedSteps))
	other.Merge(merge("delta", values))
	want("a new change", changed, "continued")
	want("a new delta, and the old ones again", other, "continued")
}

func TestValuesOfEachReleaseKeepTheirMeaning(t *testing.T) {
	if *addRelease != "" {
		writeRelease(t, filepath.Join("testdata/releases", *addRelease+".txt"))
	}
	files, err := filepath.Glob("testdata/releases/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("got %v and %v, want the files of the releases", files, err)
	}
	for _, file := range files {
		for name, values := range readRelease(t, file) {
			t.Run(filepath.Base(file)+"/"+name, func(t *testing.T) { releasedTypes[name].check(t, values) })
		}
	}
}

// writeRelease leaves a file that exists as it is.
func writeRelease(t *testing.T, file string) {
	if _, err := os.Stat(file); err == nil {
		return
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(releasedTypes)) {
		for _, v := range releasedTypes[name].play() {
			text = fmt.Appendf(text, "%s %s %x %s\n", name, v.name, v.encoding, v.shown)
		}
	}
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// readRelease returns the values by the name of their type.
func readRelease(t *testing.T, file string) map[string][]goldenValue {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string][]goldenValue{}
	for line := range strings.Lines(string(text)) {
		words := strings.SplitN(strings.TrimSpace(line), " ", 4)
		encoding, err := hex.DecodeString(words[2])
		if err != nil {
			t.Fatal(err)
		}
		values[words[0]] = append(values[words[0]], goldenValue{words[1], words[3], encoding})
	}
	return values
}
