package codec

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // for machines without zones
)

type (
	link struct {
		Number         int
		Previous, Next *link
	}
	person struct {
		Name    string
		Friends map[*person]bool
	}
)

func snapshotOf(t testing.TB, root any) []byte {
	t.Helper()
	b, err := AppendSnapshot(nil, root)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func restored[To any](t testing.TB, root any) *To {
	t.Helper()
	to := new(To)
	if err := DecodeSnapshot(snapshotOf(t, root), to); err != nil {
		t.Fatal(err)
	}
	return to
}

func newYorkNoon(t testing.TB) time.Time {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2027, 3, 1, 12, 0, 0, 0, zone)
}

func chainOf(length int) *link {
	first := &link{}
	for last := first; last.Number+1 < length; last = last.Next {
		last.Next = &link{Number: last.Number + 1, Previous: last}
	}
	return first
}

func allocatedBytes(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestBytesOfSnapshotsDoNotChange(t *testing.T) {
	number := 3
	value := struct {
		A, B       *int
		Empty, Nil []int
		Map        map[string][]byte
		At         time.Time
	}{&number, &number, []int{}, nil, map[string][]byte{"y": {2}, "x": {1}}, newYorkNoon(t)}

	got := fmt.Sprintf("%x", snapshotOf(t, &value))

	const at = "0f010000000ee3179b10" + "00000000fed4" + "10416d65726963612f4e65775f596f726b"
	if want := "2726" + "0202030004" + at + "0106" + "0100" + "0702017805017906" + "0101" + "0102"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSnapshotKeepsEachKindAndLeavesNoSpareCapacity(t *testing.T) {
	want := []sample{full, {Text: strings.Repeat("long", 5000), Data: []byte{}, List: make([]sample, longCount, 999), Map: map[string]int{}}}

	got := *restored[[]sample](t, &want)

	if !reflect.DeepEqual(got, want) || cap(got[0].Data) != 1 || cap(got[1].List) != longCount {
		t.Errorf("got %v, want %v without spare capacity", got, want)
	}
}

func TestSnapshotSharesAcrossTheNamesOfTypes(t *testing.T) {
	type (
		ids   []int
		names []int
		value struct {
			IDs   ids
			Names names
			Part  []int
		}
	)
	list := []int{1, 2}

	got := restored[value](t, &value{list, list, list[:1]})

	got.IDs[0] = 7
	if got.Names[0] != 7 || got.Part[0] != 1 {
		t.Errorf("got %v, want the 7 in both whole slices", got)
	}
}

func TestOlderTypeFindsMemoryThatASkippedFieldHasFirst(t *testing.T) {
	type (
		older struct{ Name string }
		newer struct {
			Name  string
			Added *link
		}
		value[T any] struct {
			Inner T
			A, B  *link
		}
	)
	chain := chainOf(3)

	got := restored[value[older]](t, &value[newer]{newer{"a", chain}, chain, chain.Next})

	if got.Inner.Name != "a" || got.A.Next != got.B || got.B.Next.Number != 2 {
		t.Errorf("got %+v, want the whole chain", got)
	}
}

func TestWidenedPlacesOfASharedSliceGetTheirOwnCopy(t *testing.T) {
	list := []int32{1, -2}

	got := restored[struct {
		A    []int32
		B, C []int64
	}](t, &struct{ A, B, C []int32 }{list, list, list})

	got.B[0] = 7
	if fmt.Sprint(*got) != "{[1 -2] [7 -2] [7 -2]}" {
		t.Errorf("got %v", *got)
	}
}

func TestEqualValuesHaveEqualSnapshots(t *testing.T) {
	type value struct {
		People map[*person]bool
		Tied   map[float64]*int
		Plain  map[string][]int
	}
	build := func() *value {
		v := &value{map[*person]bool{}, map[float64]*int{}, map[string][]int{}}
		for i := range 30 {
			v.People[&person{Name: fmt.Sprint(i), Friends: v.People}] = true
			v.Tied[math.NaN()] = &i
			v.Plain[fmt.Sprint("a long prefix ", i)] = []int{i}
		}
		return v
	}
	want := snapshotOf(t, build())

	for _, other := range []*value{build(), build(), restored[value](t, build())} {
		if got := snapshotOf(t, other); !bytes.Equal(got, want) {
			t.Fatalf("got %x, want %x", got, want)
		}
	}
}

// Each person is a key of two maps, and leads to all the others.
func TestRingOfPointersInKeysIsRestored(t *testing.T) {
	const count = 5000
	people := make([]*person, count)
	for i := range people {
		people[i] = &person{Name: fmt.Sprint(i)}
	}
	for i, p := range people {
		p.Friends = map[*person]bool{people[(i+1)%count]: true, people[(i+count-1)%count]: true}
	}

	got := *restored[[]*person](t, &people)

	for i, p := range got {
		if next := got[(i+1)%count]; len(p.Friends) != 2 || !p.Friends[next] || !next.Friends[p] {
			t.Fatalf("%s and %s are no friends", p.Name, next.Name)
		}
	}
}

func TestLongChainNeedsNoStackAndMemoryInProportion(t *testing.T) {
	const length = 200_000
	defer debug.SetMaxStack(debug.SetMaxStack(1 << 20))
	chain, buffer := chainOf(length), make([]byte, 0, 12*length)
	var got link
	var encodeErr, decodeErr error

	encoding := allocatedBytes(func() { buffer, encodeErr = AppendSnapshot(buffer, chain) })
	decoding := allocatedBytes(func() { decodeErr = DecodeSnapshot(buffer, &got) })

	if encodeErr != nil || decodeErr != nil {
		t.Fatal(encodeErr, decodeErr)
	}
	last := &got
	for last.Next != nil && last.Next.Previous == last {
		last = last.Next
	}
	if last.Number != length-1 {
		t.Errorf("the chain ends at %d, want %d", last.Number, length-1)
	}
	if len(buffer) > 12*length || max(encoding, decoding) > 100*length {
		t.Errorf("a link has %d bytes, and takes %d to encode and %d to decode; want at most 12, 100 and 100",
			len(buffer)/length, encoding/length, decoding/length)
	}
}

func TestSnapshotOfATableAllocatesLittleForEachRow(t *testing.T) {
	const rows = 10_000
	slices, texts := tableOf[[]byte](rows, 1000), tableOf[string](rows, 1000)
	buffer := make([]byte, 0, 1100*rows)

	// Strings cannot change, and so need no numbers.
	for limit, table := range map[uint64]any{160: &slices, 80: &texts} {
		if got := allocatedBytes(func() { AppendSnapshot(buffer, table) }) / rows; got > limit {
			t.Errorf("%T: a row takes %d bytes, want at most %d", table, got, limit)
		}
	}
}

func TestSnapshotKeepsOnlyZonesThatItCanLoad(t *testing.T) {
	noon := newYorkNoon(t)
	want := []time.Time{noon, {}, noon.UTC(), noon.Local(), noon.In(time.FixedZone("America/New_York", 5400))}

	got := *restored[[]time.Time](t, &want)

	for i := range want {
		later, wantLater := got[i].AddDate(0, 1, 0), want[i].AddDate(0, 1, 0)
		if !later.Equal(wantLater) || KeepsZone(want[i]) != (i == 0) {
			t.Errorf("time %d: got %v and KeepsZone %v, want %v", i, later, KeepsZone(want[i]), wantLater)
		}
	}
	unknown := bytes.Replace(snapshotOf(t, &want), []byte("New_York"), []byte("Old_York"), 1)
	if err := DecodeSnapshot(unknown, &got); err == nil || !strings.Contains(err.Error(), "time/tzdata") {
		t.Errorf("got %v, want the advice of time/tzdata", err)
	}
}

// On a machine with summer time, a time in time.Local would change its offset in AddDate.
func TestFixedZoneWithTheLocalOffsetStaysFixed(t *testing.T) {
	local := newYorkNoon(t).Local()
	want := []time.Time{local, local.In(time.FixedZone("", offsetOf(local)))}

	got := *restored[[]time.Time](t, &want)

	for i := range want {
		if !got[i].Equal(want[i]) || offsetOf(got[i]) != offsetOf(want[i]) || (got[i].Location() == time.Local) != (i == 0) {
			t.Errorf("got %v in %q, want %v in %q", got[i], got[i].Location(), want[i], want[i].Location())
		}
	}
}

// bitset keeps the bytes that it is given.
type bitset []byte

func (b *bitset) MarshalBinary() ([]byte, error) { return *b, nil }

func (b *bitset) UnmarshalBinary(data []byte) error {
	*b = data
	return nil
}

// A log keeps its entries and snapshots for other nodes, while commands change the decoded value.
func TestMarshalerCannotChangeTheInput(t *testing.T) {
	entry, _ := Encode(bitset{1})
	snapshot := snapshotOf(t, &bitset{1})
	want := fmt.Sprint(entry, snapshot)
	var fromEntry, fromSnapshot bitset
	if err := errors.Join(Decode(entry, &fromEntry), DecodeSnapshot(snapshot, &fromSnapshot)); err != nil {
		t.Fatal(err)
	}

	fromEntry[0], fromSnapshot[0] = 7, 7

	if got := fmt.Sprint(entry, snapshot); got != want {
		t.Errorf("the inputs are %s, want %s", got, want)
	}
}

func TestDamagedSnapshotsAreRefused(t *testing.T) {
	value := full
	value.Next = &value
	whole := snapshotOf(t, &value)

	for length := range len(whole) {
		if err := DecodeSnapshot(whole[:length], new(sample)); err == nil {
			t.Errorf("%d of %d bytes were accepted", length, len(whole))
		}
	}
	if err := DecodeSnapshot([]byte{1, 2}, new(*int)); err == nil || !strings.Contains(err.Error(), "unknown number") {
		t.Errorf("got %v, want an unknown number", err)
	}
	for i := range whole {
		for _, damage := range []byte{0, 1, 2, 0x7f, 0xff} {
			damaged := bytes.Clone(whole)
			damaged[i] = damage
			DecodeSnapshot(damaged, new(sample)) // may succeed, and must not panic
		}
	}
}

func tableOf[T string | []byte](rows, rowBytes int) map[string]T {
	table := map[string]T{}
	for i := range rows {
		table[fmt.Sprint(i)] = T(bytes.Repeat([]byte{1}, rowBytes))
	}
	return table
}

// BenchmarkSnapshot asks how much longer a node stands for AppendSnapshot than for Append, with 100 MB.
func BenchmarkSnapshot(b *testing.B) {
	b.Run("bytes-1000", func(b *testing.B) { benchmarkEncodings(b, tableOf[[]byte](100_000, 1000)) })
	b.Run("strings-1000", func(b *testing.B) { benchmarkEncodings(b, tableOf[string](100_000, 1000)) })
	b.Run("bytes-100", func(b *testing.B) { benchmarkEncodings(b, tableOf[[]byte](1_000_000, 100)) })
}

func benchmarkEncodings[T any](b *testing.B, table T) {
	type state struct{ Value T }
	first, _ := Encode(state{table})
	second := snapshotOf(b, &table)
	run := func(name string, step func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := step(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}

	run("Append", func() (err error) { first, err = Append(first[:0], state{table}); return err })
	run("AppendSnapshot", func() (err error) { second, err = AppendSnapshot(second[:0], &table); return err })
	run("Decode", func() error { return Decode(first, new(state)) })
	run("DecodeSnapshot", func() error { return DecodeSnapshot(second, new(T)) })
}
